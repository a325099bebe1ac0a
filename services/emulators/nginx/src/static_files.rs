//! Serves static files under `root` or `alias`. Each file is read whole, which suffices for error
//! pages and small sites.
//!
//! Out of scope: directory listings.

use std::io;
use std::time::UNIX_EPOCH;

use http::Method;

use crate::app::NginxInstance;
use crate::conditions;
use crate::config::settings::Settings;
use crate::reply::{HttpReply, PhaseOutcome, PhaseStep};
use crate::request::ActiveRequest;

impl NginxInstance {
    /// Maps a URI path to a file system path.
    pub(crate) fn file_name(&self, request: &ActiveRequest, path: &str) -> String {
        let location = &request.location;
        if let Some(alias) = &location.alias {
            let rest = if location.is_prefix {
                path.strip_prefix(location.name.as_str()).unwrap_or_default()
            } else {
                ""
            };
            return format!("{}{rest}", self.text(alias, request));
        }
        let root = self.text(&location.settings.root, request);
        // Relative paths are resolved against nginx's prefix.
        let prefix = if root.starts_with('/') { "" } else { "/etc/nginx/" };
        format!("{prefix}{}{path}", root.trim_end_matches('/'))
    }

    /// Responds with a file, an index file or the appropriate error.
    pub(crate) async fn serve_file(&self, request: &ActiveRequest) -> PhaseStep {
        if !matches!(request.head.method, Method::GET | Method::HEAD) {
            return PhaseStep::Respond(PhaseOutcome::Error(405));
        }
        if request.path.ends_with('/') {
            return self.serve_index(request).await;
        }
        let name = self.file_name(request, &request.path);
        PhaseStep::Respond(match self.host.disk.read(&name).await {
            Ok(content) => {
                if let Some(condition) = conditions::unsupported_condition(request) {
                    self.report_unsupported(&format!("{condition} for static files"));
                }
                let modified = self.host.disk.modified(&name).await;
                let content_type = content_type(&request.location.settings, &name);
                let mut reply = HttpReply::new(200, &content_type, content);
                conditions::add_validators(request, &mut reply, modified.unwrap_or(UNIX_EPOCH));
                PhaseOutcome::Reply(reply)
            }
            Err(_) if self.is_directory(&name).await => {
                PhaseOutcome::Reply(self.redirect(301, &format!("{}/", request.path), request))
            }
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                PhaseOutcome::Error(403)
            }
            Err(error) => {
                let words = crate::errno::format_errno(&error);
                tracing::warn!("open() \"{name}\" failed ({words})");
                PhaseOutcome::Error(404)
            }
        })
    }

    /// Returns the media type for the request path's extension in its location.
    pub(crate) fn content_type(&self, request: &ActiveRequest) -> String {
        content_type(&request.location.settings, &request.path)
    }

    async fn serve_index(&self, request: &ActiveRequest) -> PhaseStep {
        for index in request.location.settings.index.iter() {
            if index.starts_with('/') {
                return PhaseStep::InternalRedirect(index.clone());
            }
            let path = format!("{}{index}", request.path);
            if self.is_file(request, &path).await {
                return PhaseStep::InternalRedirect(path);
            }
        }
        let directory = self.file_name(request, &request.path);
        let status = if self.is_directory(&directory).await { 403 } else { 404 };
        PhaseStep::Respond(PhaseOutcome::Error(status))
    }

    pub(crate) async fn is_file(&self, request: &ActiveRequest, path: &str) -> bool {
        self.host.disk.read(&self.file_name(request, path)).await.is_ok()
    }

    pub(crate) async fn is_directory(&self, name: &str) -> bool {
        let names = self.host.disk.list(name.trim_end_matches('/')).await;
        names.is_ok_and(|names| !names.is_empty())
    }
}

fn content_type(settings: &Settings, name: &str) -> String {
    let file = name.rsplit('/').next().unwrap_or(name);
    let extension = file.rsplit_once('.').map(|(_, extension)| extension.to_ascii_lowercase());
    let known = extension.and_then(|extension| {
        let mut types = settings.types.iter();
        types.find_map(|(known, media)| (*known == extension).then(|| media.clone()))
    });
    known.unwrap_or_else(|| settings.default_type.to_string())
}
