//! The `chaos` step: a Chaos Mesh or Istio document, inline or in a separate file.

use std::path::Path;
use std::sync::Arc;

use squall_chaos::{ChaosDocument, ChaosExperiment};
use squall_container::FileSource;
use squall_yaml::{FileProblems, YamlNode};

use crate::file::Located;

/// The documents that a `chaos` step applies.
#[derive(Clone, Debug, PartialEq)]
pub struct AppliedDocuments {
    pub source: DocumentSource,
    /// The parsed documents; `None` until the source has been read.
    pub documents: Option<Vec<ChaosDocument>>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum DocumentSource {
    /// A path relative to the scenario file.
    File(Located<String>),
    Embedded(YamlNode),
}

impl AppliedDocuments {
    /// Parses the document if it is embedded in the scenario.
    pub(in crate::file) fn read(&mut self, problems: &mut FileProblems) {
        if let DocumentSource::Embedded(node) = &self.source {
            let document = squall_chaos::read_node(problems.file(), node);
            self.documents = problems.take(document.map(|document| vec![document]));
        }
    }

    /// Returns every experiment that the documents define.
    pub fn experiments(&self) -> impl Iterator<Item = Arc<ChaosExperiment>> {
        self.documents.iter().flatten().flat_map(|document| document.body.experiments())
    }

    /// Reads the document file relative to `directory`, unless it is already loaded.
    pub(crate) fn load(
        &mut self,
        directory: &Path,
        source: &FileSource,
        problems: &mut FileProblems,
    ) {
        let (DocumentSource::File(name), None) = (&self.source, &self.documents) else {
            return;
        };
        let path = directory.join(&name.value);
        let shown: Arc<str> = path.display().to_string().into();
        match source.read_text(&shown) {
            Ok(text) => self.documents = problems.take(squall_chaos::read(&shown, &text)),
            Err(error) => {
                let message = format!("cannot read `{shown}`: {error}");
                let help = "the path is relative to the scenario file";
                problems.add_with_help(name.line, message, help);
            }
        }
    }
}
