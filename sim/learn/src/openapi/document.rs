//! Reads the operations and security schemes of a document. An invalid one is skipped.

use http::Method;
use openapiv3::{Schema, SecurityScheme};
use serde_json::{Value, json};

use super::body;
use super::schema::{self, dereference};
use crate::names::{is_password, is_unsafe, words};
use crate::url::split_url;

const DOCUMENT_BYTES_MAX: usize = 16 << 20;
const OPERATIONS_MAX: usize = 2000;

/// The operations of an API.
#[derive(Clone, Debug)]
pub struct ApiDocument {
    /// The URL or file that the document was read from.
    pub source: String,
    /// The scheme and authority of the server. The hosts in the document are ignored.
    pub(crate) origin: String,
    /// The base path of all operations, without a trailing slash.
    pub(crate) prefix: String,
    pub(crate) operations: Vec<ApiOperation>,
    pub(crate) schemes: Vec<SecurityScheme>,
}

#[derive(Clone, Debug)]
pub(crate) struct ApiOperation {
    pub(crate) method: Method,
    /// The path below the base path, with parameters in braces.
    pub(crate) path: String,
    pub(crate) query: Vec<ApiParameter>,
    pub(crate) headers: Vec<ApiParameter>,
    pub(crate) body: Option<Schema>,
    /// Whether the body is a URL-encoded form instead of JSON.
    pub(crate) is_form: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct ApiParameter {
    pub(crate) name: String,
    pub(crate) is_required: bool,
    pub(crate) schema: Schema,
}

impl ApiDocument {
    /// Parses a document in JSON or YAML that describes the API at `base_url`. `source` names it in
    /// messages.
    pub fn parse(base_url: &str, source: &str, text: &str) -> Result<Self, String> {
        if text.len() > DOCUMENT_BYTES_MAX {
            return Err(format!("{source} is larger than {DOCUMENT_BYTES_MAX} bytes"));
        }
        let root: Value = serde_json::from_str(text)
            .or_else(|_| squall_yaml::parse(source, text).map(|node| Value::from(&node)))
            .map_err(|_| format!("{source} is neither JSON nor YAML"))?;
        let has_version = root.get("openapi").or(root.get("swagger")).is_some();
        let Some(paths) = root["paths"].as_object().filter(|_| has_version) else {
            return Err(format!(
                "{source} is not an OpenAPI document: it needs `openapi` and `paths`"
            ));
        };
        let operations = paths.iter().filter(|(path, _)| is_path(path)).flat_map(|(path, item)| {
            let item = dereference(&root, item);
            [Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE]
                .map(|method| ApiOperation::read(&root, method, path, item))
        });
        let schemes =
            root.pointer("/components/securitySchemes").or(root.get("securityDefinitions"));
        let schemes = schemes.and_then(Value::as_object).into_iter().flatten();
        let (origin, url_prefix) = split_url(base_url);
        let prefix = base_path(&root).unwrap_or(url_prefix.to_owned());
        let prefix = prefix.trim_end_matches('/');
        Ok(Self {
            source: source.to_owned(),
            origin: origin.to_owned(),
            prefix: prefix.to_owned(),
            operations: operations.flatten().take(OPERATIONS_MAX).collect(),
            schemes: schemes.filter_map(|(_, one)| read_scheme(dereference(&root, one))).collect(),
        })
    }

    /// Returns the URLs of the GET operations without required parameters or side effects.
    pub fn read_urls(&self) -> Vec<String> {
        self.reads().map(|read| format!("{}{}", self.origin, self.path(read))).collect()
    }

    pub(crate) fn reads(&self) -> impl Iterator<Item = &ApiOperation> {
        self.with_method(Method::GET).filter(|one| {
            !one.path.contains('{')
                && !one.query.iter().chain(&one.headers).any(|parameter| parameter.is_required)
                && !is_unsafe(&one.path)
        })
    }

    pub(crate) fn with_method(&self, method: Method) -> impl Iterator<Item = &ApiOperation> {
        self.operations.iter().filter(move |one| one.method == method)
    }

    /// Returns the method and the absolute path of an operation.
    pub(crate) fn name(&self, operation: &ApiOperation) -> String {
        format!("{} {}", operation.method, self.path(operation))
    }

    /// Returns the absolute path of an operation.
    pub(crate) fn path(&self, operation: &ApiOperation) -> String {
        format!("{}{}", self.prefix, operation.path)
    }
}

impl ApiOperation {
    pub(crate) fn segments(&self) -> Vec<&str> {
        self.path.split('/').filter(|segment| !segment.is_empty()).collect()
    }

    /// Returns the last segment in lower case, without separators.
    pub(crate) fn last_segment(&self) -> String {
        words(self.segments().last().unwrap_or(&"")).concat()
    }

    pub(crate) fn has_password(&self) -> bool {
        self.body.iter().flat_map(body::properties).any(|(name, _)| is_password(name))
    }

    fn read(root: &Value, method: Method, path: &str, item: &Value) -> Option<Self> {
        let operation = item.get(method.as_str().to_ascii_lowercase())?;
        let query = Vec::new();
        let headers = Vec::new();
        let mut read =
            Self { method, path: path.to_owned(), query, headers, body: None, is_form: false };

        let mut form = json!({"properties": {}, "required": []});
        let lists = [&item["parameters"], &operation["parameters"]];
        for parameter in lists.into_iter().filter_map(Value::as_array).flatten() {
            let parameter = dereference(root, parameter);
            let Some(name) = parameter["name"].as_str() else { continue };
            let is_required = parameter["required"] == true;
            // Swagger 2.0 has the keywords in the parameter itself.
            let keywords = parameter.get("schema").unwrap_or(parameter);
            let list = match parameter["in"].as_str() {
                Some("query") => &mut read.query,
                Some("header") => &mut read.headers,
                Some("body") => {
                    read.body = schema::convert(root, keywords);
                    continue;
                }
                Some("formData") => {
                    form["properties"][name] = keywords.clone();
                    form["required"].as_array_mut()?.extend(is_required.then(|| name.into()));
                    read.is_form = true;
                    continue;
                }
                _ => continue,
            };
            list.retain(|other| other.name != name);
            let schema = schema::convert(root, keywords).filter(|_| is_name(name));
            list.extend(schema.map(|schema| ApiParameter {
                name: name.into(),
                is_required,
                schema,
            }));
        }
        if read.is_form {
            read.body = schema::convert(root, &form);
        }

        let content = dereference(root, &operation["requestBody"])["content"].as_object();
        for (kind, is_form) in [("x-www-form-urlencoded", true), ("*/*", false), ("json", false)] {
            let mut types = content.into_iter().flatten();
            if let Some((_, media)) = types.find(|(name, _)| name.contains(kind)) {
                (read.body, read.is_form) = (schema::convert(root, &media["schema"]), is_form);
            }
        }
        Some(read)
    }
}

/// Returns true if `text` is safe in a URL and in a request template, where `${` starts a placeholder.
pub(crate) fn is_path(text: &str) -> bool {
    text.starts_with('/')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "/{}-_.~:@".contains(c))
}

/// Returns true if `text` is safe as the name of a header or a query parameter.
pub(crate) fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.[]$".contains(c))
}

fn base_path(root: &Value) -> Option<String> {
    let server = &root["servers"][0];
    let mut url = server["url"].as_str().or(root["basePath"].as_str())?.to_owned();
    for (name, variable) in server["variables"].as_object().into_iter().flatten().take(8) {
        url = url.replacen(&format!("{{{name}}}"), variable["default"].as_str().unwrap_or(""), 1);
    }
    let path = split_url(&url).1;
    (is_path(path) && !path.contains('{')).then(|| path.to_owned())
}

fn read_scheme(scheme: &Value) -> Option<SecurityScheme> {
    let token_url = scheme.pointer("/flows/password/tokenUrl");
    let token_url = token_url.or(scheme.get("tokenUrl").filter(|_| scheme["flow"] == "password"));
    let converted = match (scheme["type"].as_str()?, token_url) {
        ("basic", _) => json!({"type": "http", "scheme": "basic"}),
        ("oauth2", Some(url)) => {
            json!({"type": "oauth2", "flows": {"password": {"tokenUrl": url, "scopes": {}}}})
        }
        _ => scheme.clone(),
    };
    serde_json::from_value(converted).ok()
}
