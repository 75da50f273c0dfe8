//! A browser tab on one region's console.
//!
//! Live updates replace and move elements, so no handle to one is kept: each step finds its element
//! and uses it within one script. Dropping the tab fails the test if the browser logged an error
//! or requested anything from another host.

use serde_json::{Value, json};
use tombolo_harness::until;

use crate::driver::ChromeDriver;
use crate::{ConsoleRegion, PATIENCE};

/// The Tab key.
pub const TAB: &str = "\u{e004}";
/// The Enter key.
pub const ENTER: &str = "\u{e007}";

/// Binds `element` to the first visible match of a selector that contains a text.
const FIND: &str = "
    const [selector, text, value] = arguments;
    const element = [...document.querySelectorAll(selector)].find(
        (match) => match.checkVisibility() && match.textContent.includes(text));
    if (!element || document.readyState !== 'complete') throw new Error('not shown');";

/// Refuses an element that a mouse could not click.
const REACH: &str = "
    element.scrollIntoView({block: 'center', inline: 'center', behavior: 'instant'});
    const box = element.getClientRects()[0];
    const hit = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2);
    if (element.disabled || !element.contains(hit)) throw new Error('disabled or covered');";

/// A browser with one tab.
pub struct Tab {
    driver: ChromeDriver,
    origin: String,
    is_finished: bool,
}

impl Tab {
    /// Starts a browser for the console of `region`.
    pub fn new(region: &ConsoleRegion) -> Self {
        let tab = Self {
            driver: ChromeDriver::start(),
            origin: format!("{}/", region.client.admin_url()),
            is_finished: false,
        };
        // The browser's start page is not under test.
        tab.driver.call(async |session| session.goto("about:blank").await).unwrap();
        tab.take_faults();
        tab.resize(1280, 800);
        tab
    }

    /// Loads `page`, a path below `/console/`.
    pub fn open(&self, page: &str) {
        let url = format!("{}console/{page}", self.origin);
        self.driver.call(async |session| session.goto(url).await).unwrap();
    }

    /// Waits for a visible element that contains `text`.
    pub fn see(&self, selector: &str, text: &str) {
        self.with_element(selector, text, "", "");
    }

    /// Waits for a visible element, and reads one of its properties.
    pub fn read(&self, selector: &str, property: &str) -> Value {
        self.with_element(selector, "", "return element[value]", property)
    }

    /// Clicks an element that stays on the page.
    pub fn click(&self, selector: &str, text: &str) {
        self.with_element(selector, text, &format!("{REACH} element.click()"), "");
    }

    /// Clicks a link or a submit button, and waits for the next page.
    pub fn follow(&self, selector: &str, text: &str) {
        self.evaluate("window.isFormerPage = true");
        self.click(selector, text);
        self.wait_for("!window.isFormerPage && document.readyState === 'complete'");
    }

    /// Sets a text field or chooses an option.
    pub fn fill(&self, selector: &str, value: &str) {
        let script = "
            element.value = value;
            if (element.disabled || element.value !== value) throw new Error('value refused');
            for (const name of ['input', 'change'])
                element.dispatchEvent(new Event(name, {bubbles: true}));";
        self.with_element(selector, "", script, value);
    }

    /// Presses keys, one after the other.
    pub fn press(&self, keys: &str) {
        self.driver
            .call(async |session| session.action_chain().send_keys(keys).perform().await)
            .unwrap();
    }

    /// Evaluates a JavaScript expression once.
    #[track_caller]
    pub fn evaluate(&self, expression: &str) -> Value {
        self.run(&format!("return ({expression})"), &[]).unwrap()
    }

    /// Counts the matches of a selector, visible or not.
    pub fn count(&self, selector: &str) -> u64 {
        let script = "return document.querySelectorAll(arguments[0]).length";
        self.run(script, &[selector]).unwrap().as_u64().unwrap()
    }

    /// Waits until a JavaScript condition holds.
    pub fn wait_for(&self, condition: &str) {
        let script = format!("if (!({condition})) throw new Error('false')");
        until(PATIENCE, condition, || self.run(&script, &[]));
    }

    /// Waits for the event stream and for all lazy fragments.
    pub fn wait_loaded(&self) {
        self.see("#connection[data-state=live]", "");
        self.wait_for("!document.querySelector('.htmx-request, [data-state=loading]')");
    }

    /// Sets the size of the viewport in pixels.
    pub fn resize(&self, width: u64, height: u64) {
        let size =
            json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.driver.devtools("Emulation.setDeviceMetricsOverride", &size);
    }

    /// Sets the system's colour scheme, `light` or `dark`.
    pub fn prefer(&self, scheme: &str) {
        let media = json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]});
        self.driver.devtools("Emulation.setEmulatedMedia", &media);
    }

    /// Sets the system's time zone.
    pub fn set_time_zone(&self, zone: &str) {
        self.driver.devtools("Emulation.setTimezoneOverride", &json!({"timezoneId": zone}));
    }

    /// Holds back the requests whose URL matches `pattern` while `meanwhile` runs.
    pub fn hold_requests(&self, pattern: &str, meanwhile: impl FnOnce()) {
        self.driver.devtools("Fetch.enable", &json!({"patterns": [{"urlPattern": pattern}]}));
        meanwhile();
        self.driver.devtools("Fetch.disable", &json!({}));
    }

    /// The viewport as a PNG image.
    pub fn screenshot(&self) -> Vec<u8> {
        self.driver.call(async |session| session.screenshot_as_png().await).unwrap()
    }

    /// Takes the errors logged and the requests made to other hosts since the last call.
    pub fn take_faults(&self) -> Vec<String> {
        let messages = |log| {
            let entries = self.driver.call(async |session| session.get_log(log).await).unwrap();
            entries.into_iter().map(|entry| entry.message)
        };
        let foreign = messages("performance").filter_map(|message| {
            let event: Value = serde_json::from_str(&message).unwrap();
            let url = event["message"]["params"]["request"]["url"].as_str()?;
            let is_own = url.starts_with(&self.origin) || url.starts_with("data:");
            (!is_own).then(|| format!("request to {url}"))
        });
        messages("browser").chain(foreign).collect()
    }

    /// Closes the tab and returns its last faults, for a test that expects some.
    pub fn finish(mut self) -> Vec<String> {
        self.is_finished = true;
        self.take_faults()
    }

    fn with_element(&self, selector: &str, text: &str, script: &str, value: &str) -> Value {
        let what = format!("`{selector}` with {text:?}");
        until(PATIENCE, &what, || self.run(&format!("{FIND} {script}"), &[selector, text, value]))
    }

    fn run(&self, script: &str, arguments: &[&str]) -> Result<Value, String> {
        let arguments: Vec<Value> = arguments.iter().map(|text| json!(text)).collect();
        self.driver.call(async |session| session.execute(script, arguments).await?.convert())
    }
}

impl Drop for Tab {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let page = self.run("return `${location} ${document.body.innerText}`", &[]);
            println!("the page: {page:?}");
        } else if !self.is_finished {
            assert_eq!(self.take_faults(), Vec::<String>::new());
        }
    }
}
