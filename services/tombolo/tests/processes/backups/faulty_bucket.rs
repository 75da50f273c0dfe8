//! A small S3 in memory, whose requests fail as a test says. As with Object Lock, every write needs a checksum.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine as _};
use md5::{Digest as _, Md5};
use parking_lot::{Mutex, MutexGuard};

use crate::support::eventually;

#[derive(Clone, Copy)]
pub(super) enum S3Fault {
    Answer(u16, &'static str),
    /// The request takes effect, and the last byte of its answer is lost.
    Cut,
    /// No answer comes.
    Stall,
    /// The answer waits until a request that fits this pattern has come.
    After(&'static str),
}

pub(super) const ALWAYS: usize = usize::MAX;

/// Small, so that most listings have several pages.
const PAGE_ENTRIES: usize = 3;

#[derive(Default)]
pub(super) struct BucketState {
    pub(super) objects: BTreeMap<String, Vec<u8>>,
    /// The parts of each open upload.
    pub(super) uploads: BTreeMap<String, BTreeMap<u32, Vec<u8>>>,
    /// A pattern of requests, their fault, and how many more meet it.
    pub(super) faults: Vec<(String, S3Fault, usize)>,
    pub(super) lacks_md5: bool,
    /// Whether a missing object gets 403, as it does for keys that may not list.
    pub(super) denies_missing: bool,
    /// Whether a listing has pages of 1,000 entries, as in S3.
    pub(super) has_full_pages: bool,
    heads: Vec<String>,
}

pub(super) struct FaultyBucket {
    pub(super) endpoint: String,
    state: Arc<Mutex<BucketState>>,
}

impl FaultyBucket {
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let state = Arc::<Mutex<BucketState>>::default();
        let shared = Arc::clone(&state);
        thread::spawn(move || {
            for socket in listener.incoming() {
                let state = Arc::clone(&shared);
                thread::spawn(move || serve(&socket?, &state));
            }
        });
        Self { endpoint, state }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, BucketState> {
        self.state.lock()
    }

    /// Fails the next requests whose heads have all words of `pattern`.
    pub(super) fn fail(&self, pattern: &str, fault: S3Fault, times: usize) {
        self.state().faults.push((pattern.to_owned(), fault, times));
    }

    pub(super) fn requests(&self, pattern: &str) -> usize {
        self.state().heads.iter().filter(|head| fits(head, pattern)).count()
    }
}

fn fits(head: &str, pattern: &str) -> bool {
    // A checksum may spell a method.
    let head = head.replace(header(head, "content-md5").unwrap_or("\0"), "");
    pattern.split(' ').all(|word| head.contains(word))
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

fn serve(mut socket: &TcpStream, state: &Mutex<BucketState>) -> io::Result<()> {
    let mut reader = BufReader::new(socket);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if reader.read_line(&mut head)? == 0 {
            return Ok(());
        }
    }
    let mut body = vec![0; header(&head, "content-length").unwrap_or("0").parse().unwrap()];
    reader.read_exact(&mut body)?;
    let fault = state.lock().fault_of(&head);
    if let Some(S3Fault::After(pattern)) = fault {
        eventually(pattern, || state.lock().heads.iter().any(|it| fits(it, pattern)));
    }
    let mut answer = match fault {
        Some(S3Fault::Stall) => return reader.read_exact(&mut [0]),
        Some(S3Fault::Answer(status, code)) => refusal(status, code),
        Some(S3Fault::Cut | S3Fault::After(_)) | None => state.lock().perform(&head, body),
    };
    if let Some(S3Fault::Cut) = fault {
        answer.pop();
    }
    socket.write_all(&answer)
}

fn answer(status: u16, headers: &str, body: &[u8]) -> Vec<u8> {
    let fixed = "Connection: close\r\nETag: 1\r\nLast-Modified: Mon, 01 Jan 2024 00:00:00 GMT";
    let length = body.len();
    let head =
        format!("HTTP/1.1 {status} S3\r\n{fixed}\r\n{headers}Content-Length: {length}\r\n\r\n");
    [head.as_bytes(), body].concat()
}

fn refusal(status: u16, code: &str) -> Vec<u8> {
    answer(status, "", format!("<Error><Code>{code}</Code></Error>").as_bytes())
}

fn result(tag: &str, values: impl IntoIterator<Item = String>) -> Vec<u8> {
    let elements: Vec<_> =
        values.into_iter().map(|value| format!("<{tag}>{value}</{tag}>")).collect();
    answer(200, "", format!("<Result>{}</Result>", elements.concat()).as_bytes())
}

impl BucketState {
    pub(super) fn folders(&self) -> Vec<String> {
        let folders = self.objects.keys().map(|key| key.split_once('/').unwrap().0.to_owned());
        Vec::from_iter(folders.collect::<BTreeSet<_>>())
    }

    fn fault_of(&mut self, head: &str) -> Option<S3Fault> {
        self.heads.push(head.to_owned());
        let due =
            self.faults.iter_mut().find(|(pattern, _, left)| *left > 0 && fits(head, pattern));
        let (_, fault, left) = due?;
        *left -= 1;
        Some(*fault)
    }

    fn perform(&mut self, head: &str, body: Vec<u8>) -> Vec<u8> {
        let mut words = head.split(' ');
        let method = words.next().unwrap();
        let url = url::Url::parse(&format!("http://s3{}", words.next().unwrap())).unwrap();
        // The path lacks the bucket if that is addressed by host name.
        let key = url.path().strip_prefix("/bucket/").unwrap_or(&url.path()[1..]).to_owned();
        let query: BTreeMap<_, _> = url.query_pairs().into_owned().collect();
        let md5 = header(head, "content-md5").filter(|_| head.contains("content-md5;"));
        if self.lacks_md5 && md5.is_some() {
            return refusal(501, "NotImplemented");
        }
        if !self.lacks_md5
            && method == "PUT"
            && md5 != Some(&BASE64_STANDARD.encode(Md5::digest(&body)))
        {
            return refusal(400, "InvalidRequest");
        }
        match (method, query.get("uploadId")) {
            (_, Some(id)) if !self.uploads.contains_key(id) => return refusal(404, "NoSuchUpload"),
            ("PUT", Some(id)) => {
                self.uploads
                    .get_mut(id)
                    .unwrap()
                    .insert(query["partNumber"].parse().unwrap(), body);
            }
            ("POST", Some(id)) => {
                let parts: Vec<_> = self.uploads.remove(id).unwrap().into_values().collect();
                self.objects.insert(key, parts.concat());
            }
            ("POST", None) => {
                let id = self.heads.len().to_string();
                self.uploads.insert(id.clone(), BTreeMap::new());
                return result("UploadId", [id]);
            }
            ("PUT", None) => drop(self.objects.insert(key, body)),
            ("DELETE", Some(id)) => drop(self.uploads.remove(id)),
            ("DELETE", None) => drop(self.objects.remove(&key)),
            _ if query.contains_key("uploads") => {
                return result("UploadId", self.uploads.keys().cloned());
            }
            _ if query.contains_key("list-type") => return self.list(&query),
            _ => return self.get(&key, header(head, "range")),
        }
        result("ETag", ["1".to_owned()])
    }

    /// Returns one page of the files and folders directly below the query's prefix.
    fn list(&self, query: &BTreeMap<String, String>) -> Vec<u8> {
        let prefix = query.get("prefix").map_or("", String::as_str);
        let entry = |key: &str, bytes: usize| {
            let rest = key.strip_prefix(prefix)?;
            let name = rest.split_inclusive('/').next().unwrap_or_default();
            let key = format!("{prefix}{name}");
            let key = key.replace('&', "&amp;").replace('<', "&lt;").replace('\u{1}', "&#x1;");
            Some(if name.ends_with('/') {
                format!("<CommonPrefixes><Prefix>{key}</Prefix></CommonPrefixes>")
            } else {
                let time = "<LastModified>2024-01-01T00:00:00Z</LastModified>";
                format!("<Contents><Key>{key}</Key><Size>{bytes}</Size>{time}</Contents>")
            })
        };
        let entries = self.objects.iter().filter_map(|(key, object)| entry(key, object.len()));
        // A token spells the last entry of its page, so deletions meanwhile hide nothing.
        let token = |entry: &str| BASE64_URL_SAFE_NO_PAD.encode(entry);
        let after = query.get("continuation-token").map_or("", String::as_str);
        let after = BASE64_URL_SAFE_NO_PAD.decode(after).unwrap();
        let entries: BTreeSet<_> = entries.filter(|entry| entry.as_bytes() > &*after).collect();
        let page_entries = if self.has_full_pages { 1_000 } else { PAGE_ENTRIES };
        let page: Vec<_> = entries.into_iter().take(page_entries).collect();
        let next = page.get(page_entries - 1).map_or_else(String::new, |last| {
            format!("<NextContinuationToken>{}</NextContinuationToken>", token(last))
        });
        answer(200, "", format!("<Result>{}{next}</Result>", page.concat()).as_bytes())
    }

    fn get(&self, key: &str, range: Option<&str>) -> Vec<u8> {
        let object = match self.objects.get(key) {
            Some(object) => object,
            None if self.denies_missing => return refusal(403, "AccessDenied"),
            None => return refusal(404, "NoSuchKey"),
        };
        let Some(range) = range else { return answer(200, "", object) };
        let (first, last) = range.trim_start_matches("bytes=").split_once('-').unwrap();
        let headers = format!("Content-Range: bytes {first}-{last}/{}\r\n", object.len());
        answer(206, &headers, &object[first.parse().unwrap()..=last.parse().unwrap()])
    }
}
