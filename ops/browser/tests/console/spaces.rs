//! One login opens every space, also through a region that is outside it.

use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};

use crate::pages::assert_readable;
use crate::tokens::{assert_refused, sign_in};

#[test]
fn an_outsider_shows_where_a_space_lies_and_relays_its_console_or_links_to_a_member() {
    let (cluster, token) = ConsoleCluster::start_with_tokens();
    let [us, eu, _] = &cluster.regions;
    let goal = json!({"regions": ["eu-west", "ap-southeast"], "witness": "us-east"});
    us.call("PUT", "/v1/spaces/eu", Some(&goal));
    us.call("PUT", "/spaces/eu/v1/tables/customers", Some(&json!({"type": "register"})));
    us.call("PUT", "/spaces/eu/v1/tables/customers/items/anna?w=2", Some(&json!("Berlin")));

    let tab = Tab::new(us);
    tab.resize(360, 740);
    tab.open("../spaces/eu/console/items?table=customers");
    assert_refused(&tab, "401");
    sign_in(&tab, &token);
    tab.see("#items", "Berlin");
    tab.open("spaces");
    tab.see("[data-space=eu] [data-label=us-east]", "witness");
    tab.see("[data-space=eu] [data-label=eu-west]", "member");
    tab.see("#tables-of-eu", "customers");
    assert_readable(&tab);

    tab.open("tables");
    assert_eq!(tab.count("#table-customers"), 0);
    tab.click("#space summary", "default");
    tab.follow("#space a", "eu");
    tab.see("#space summary", "eu");
    tab.see("#table-customers", "register");
    tab.open("../spaces/eu/console/items?table=customers");
    tab.see("#items", "Berlin");
    tab.see(".command", "--space eu");
    assert_readable(&tab);

    tab.open("tables");
    us.call("PUT", "/v1/spaces/eu", Some(&json!({"outside": "refuse"})));
    tab.open("spaces");
    tab.see("#tables-of-eu", "Nothing of this space passes through us-east");
    tab.open("../spaces/eu/console/tables");
    let console = format!("#absent a[href='{}/spaces/eu/console']", eu.client.admin_url());
    tab.see(&console, "Console of eu-west");
    assert_refused(&tab, "421");
}
