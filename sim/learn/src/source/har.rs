//! Reads an HTTP Archive (HAR 1.2), as Chrome, Firefox and Safari export it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use squall_record::UncheckedRequest;

use super::{SourceRequest, header, main_requests, portable};
use crate::ExampleResponse;

/// Returns the requests to the application, and the other writes to its site. Returns `None` if `archive` is not a
/// HAR file.
pub fn parse_har(archive: &str) -> Option<(Vec<SourceRequest>, Vec<UncheckedRequest>)> {
    let root: Value = serde_json::from_str(archive).ok()?;
    let mut entries = Vec::from_iter(root["log"]["entries"].as_array()?);
    entries.sort_by(|a, b| text(&a["startedDateTime"]).cmp(text(&b["startedDateTime"])));
    let requests = Vec::from_iter(entries.into_iter().filter_map(read_entry));
    // A page may also write to other sites, such as that of an analytics service.
    let page = requests.iter().find_map(|one| header(&one.request.headers, "referer"));
    let page = page.and_then(|url| SourceRequest::new("GET", url, Vec::new(), String::new()).ok());
    let page_site = page.as_ref().or(requests.first()).map(|one| site(&one.origin.host));
    let is_own = |host: &str| page_site == Some(site(host));

    let writes = requests.iter().filter(|it| it.is_write() && is_own(&it.origin.host));
    let writes = Vec::from_iter(writes.cloned());
    let main = main_requests(requests, is_own);
    let mut omitted = Vec::new();
    for SourceRequest { origin, request } in writes.iter().filter(|it| !main.contains(it)) {
        let reason = if request.response.as_ref().is_none_or(|it| it.status < 200) {
            "it was recorded without a response".to_owned()
        } else {
            format!(
                "it is for {}:{}, and the other writes are for another server",
                origin.host, origin.port
            )
        };
        let one = UncheckedRequest::new(request.name(), reason);
        if !omitted.contains(&one) {
            omitted.push(one);
        }
    }
    Some((main, omitted))
}

fn read_entry(entry: &Value) -> Option<SourceRequest> {
    let request = &entry["request"];
    let response = &entry["response"];
    let data = &request["postData"];
    let content = &response["content"];
    let method = text(&request["method"]);
    let url = text(&request["url"]);
    let body = text(&data["text"]).to_owned();
    let mut example = SourceRequest::new(method, url, headers(request, data), body).ok()?;
    let body = match text(&content["encoding"]) {
        "base64" => STANDARD.decode(text(&content["text"])).unwrap_or_default(),
        _ => text(&content["text"]).into(),
    };
    let status = u16::try_from(response["status"].as_u64()?).ok()?;
    example.request.response = Some(ExampleResponse {
        // The body is from the browser's cache.
        status: if status == 304 { 200 } else { status },
        headers: portable(headers(response, content)),
        body: String::from_utf8(body).unwrap_or_default(),
    });
    Some(example)
}

fn headers(message: &Value, content: &Value) -> Vec<(String, String)> {
    let mut headers = Vec::new();
    for field in message["headers"].as_array().into_iter().flatten() {
        let name = text(&field["name"]).to_ascii_lowercase();
        // Firefox joins the values of `Set-Cookie` with line breaks.
        headers.extend(text(&field["value"]).lines().map(|line| (name.clone(), line.to_owned())));
    }
    let media_type = text(&content["mimeType"]);
    if !media_type.is_empty() && header(&headers, "content-type").is_none() {
        headers.push(("content-type".to_owned(), media_type.to_owned()));
    }
    headers
}

/// Returns the last two labels of a host name.
fn site(host: &str) -> String {
    host.rmatch_indices('.').nth(1).map_or(host, |(index, _)| &host[index + 1..]).to_owned()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
