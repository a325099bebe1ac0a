//! Types for Compose values that have both a short and a long syntax.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use squall_host::container::TmpfsOptions;
use squall_yaml::{Either, Located, OrderedMap, SingleOrMany};

use super::file::{self, LongVolume, VolumeType};
use super::model::{ComposeMount, MountSource, PortMapping};
use super::ports;
use super::scalars::{Address, Host, Line, Variable, VariableValue};

/// A mapping keyed by name, or the equivalent list syntax.
#[derive(Debug, Deserialize)]
#[serde(
    from = "Either<Vec<Located<V::Item>>, OrderedMap<Located<String>, V>>",
    bound(deserialize = "V: Entry + Deserialize<'de>")
)]
pub(super) struct NamedEntries<V>(pub(super) Vec<(Located<String>, V)>);

pub(super) trait Entry: Sized {
    type Item: DeserializeOwned;

    fn from_item(item: Self::Item) -> (String, Self);
}

impl<V> Default for NamedEntries<V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<V: Entry> From<Either<Vec<Located<V::Item>>, OrderedMap<Located<String>, V>>>
    for NamedEntries<V>
{
    fn from(form: Either<Vec<Located<V::Item>>, OrderedMap<Located<String>, V>>) -> Self {
        let entry = |Located { line, value }| {
            let (value, entry) = V::from_item(value);
            (Located { line, value }, entry)
        };
        Self(match form {
            Either::Left(items) => items.into_iter().map(entry).collect(),
            Either::Right(OrderedMap(entries)) => entries,
        })
    }
}

macro_rules! entries {
    ($($item:ident as $value:ty = $read:expr;)*) => {$(
        impl Entry for $value {
            type Item = $item;

            fn from_item(item: $item) -> (String, Self) {
                $read(item)
            }
        }
    )*};
}

entries! {
    String as file::Dependency = |name| (name, Self::default());
    String as file::Attachment = |name| (name, Self::default());
    String as Option<String> = |label: String| match label.split_once('=') {
        Some((key, value)) => (key.to_owned(), Some(value.to_owned())),
        None => (label, None),
    };
    Variable as VariableValue = |variable: Variable| variable.0;
    Host as SingleOrMany<Address> = |Host((name, address))| (name, SingleOrMany(vec![address]));
}

/// A command given as a list, or as a string that is split into arguments.
#[derive(Debug, Default, Deserialize)]
#[serde(from = "Either<Line, Vec<String>>")]
pub(super) struct CommandWords(pub(super) Vec<String>);

impl From<Either<Line, Vec<String>>> for CommandWords {
    fn from(form: Either<Line, Vec<String>>) -> Self {
        match form {
            Either::Left(Line(words)) | Either::Right(words) => Self(words),
        }
    }
}

/// The command of a health check, or `None` if the check is disabled.
#[derive(Debug, Default, Deserialize)]
#[serde(try_from = "Either<String, Vec<String>>")]
pub(super) struct HealthcheckTest(pub(super) Option<Vec<String>>);

impl TryFrom<Either<String, Vec<String>>> for HealthcheckTest {
    type Error = &'static str;

    fn try_from(form: Either<String, Vec<String>>) -> Result<Self, Self::Error> {
        let words = match form {
            Either::Left(line) => vec!["CMD-SHELL".to_owned(), line],
            Either::Right(words) => words,
        };
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let command = match &words[..] {
            ["NONE", ..] => return Ok(Self(None)),
            ["CMD", command @ ..] if !command.is_empty() => command.to_vec(),
            // As in Docker, further elements are arguments to the shell.
            ["CMD-SHELL", line @ ..] if !line.is_empty() => [&["sh", "-c"], line].concat(),
            _ => {
                return Err("expected a string, or a list that starts with CMD, CMD-SHELL or NONE");
            }
        };
        let command = command.into_iter().map(str::to_owned);
        Ok(Self(Some(command.collect())))
    }
}

/// One `ports:` entry: a range of consecutive ports.
#[derive(Debug, Deserialize)]
#[serde(try_from = "Either<String, file::Port>")]
pub(super) struct PortEntries {
    pub(super) first: PortMapping,
    pub(super) count: u16,
}

impl PortEntries {
    pub(super) fn mappings(&self) -> impl Iterator<Item = PortMapping> {
        (0..self.count).map(|offset| PortMapping {
            published: self.first.published.map(|port| port + offset),
            target: self.first.target + offset,
            ..self.first
        })
    }
}

impl TryFrom<Either<String, file::Port>> for PortEntries {
    type Error = String;

    fn try_from(form: Either<String, file::Port>) -> Result<Self, String> {
        match form {
            Either::Left(text) => ports::parse_short(&text),
            Either::Right(port) => ports::parse_long(&port),
        }
    }
}

/// One entry of a service's `volumes:`.
#[derive(Debug, Deserialize)]
#[serde(try_from = "Either<String, LongVolume>")]
pub(super) struct VolumeEntry {
    pub(super) mount: ComposeMount,
    /// The setting that makes the simulated mount show other files than Docker's.
    #[serde(skip)] // otherwise serde borrows the field from the input
    pub(super) unsupported: Option<&'static str>,
}

impl TryFrom<Either<String, LongVolume>> for VolumeEntry {
    type Error = String;

    fn try_from(form: Either<String, LongVolume>) -> Result<Self, String> {
        let long = match form {
            Either::Left(text) => {
                return Ok(Self { mount: short_volume(&text)?, unsupported: None });
            }
            Either::Right(long) => long,
        };
        let create = |bind: file::Bind| bind.create_host_path.is_none_or(|create| create.0);
        let tmpfs = MountSource::Memory(TmpfsOptions {
            size_bytes: long.tmpfs.size.map(|size| size.0).filter(|bytes| *bytes > 0),
            mode: long.tmpfs.mode.map(|mode| mode.0).filter(|mode| *mode != 0),
            ..TmpfsOptions::default()
        });
        let (source, unsupported) = match (long.r#type, long.source) {
            (VolumeType::Bind, Some(path)) => (MountSource::Path(path), None),
            (VolumeType::Bind, None) => return Err("a bind mount requires `source:`".to_owned()),
            (VolumeType::Volume, name) => {
                let subpath = long.volume.subpath.map(|_| "`subpath`");
                (MountSource::Volume(name.unwrap_or_default()), subpath)
            }
            (VolumeType::Tmpfs, _) => (tmpfs, None),
            (VolumeType::Image, _) => (tmpfs, Some("the mount of type `image`")),
        };
        let mount = ComposeMount {
            source,
            target: long.target,
            create: long.bind.is_some_and(create),
            is_read_only: long.read_only.is_some_and(|it| it.0),
        };
        Ok(Self { mount, unsupported })
    }
}

/// Parses the short volume syntax: `SOURCE:TARGET[:MODE]`, `NAME:TARGET` or `TARGET`.
fn short_volume(text: &str) -> Result<ComposeMount, String> {
    let parts: Vec<&str> = text.split(':').collect();
    let (source, target) = match parts[..] {
        [target] => ("", target),
        [source, target] | [source, target, _] if !source.is_empty() => (source, target),
        _ => ("", ""),
    };
    if !target.starts_with('/') {
        return Err(format!(
            "invalid volume `{text}`: expected a form such as `./FILE:/PATH/IN/CONTAINER:ro`"
        ));
    }
    let is_read_only = parts.get(2).is_some_and(|mode| mode.split(',').any(|word| word == "ro"));
    let create = source.starts_with(['.', '/', '~']);
    let source = source.to_owned();
    Ok(ComposeMount {
        source: if create { MountSource::Path(source) } else { MountSource::Volume(source) },
        target: target.to_owned(),
        create,
        is_read_only,
    })
}
