//! Checks that no file of `squall-testbed` imports itself through others.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use regex::Regex;

/// The modules that each module declares or imports, by their paths.
type Graph = BTreeMap<String, BTreeSet<String>>;

fn read(directory: &Path, prefix: &str, sources: &mut BTreeMap<String, String>) {
    for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        let module = format!("{prefix}::{}", path.file_stem().unwrap().display());
        if path.is_dir() {
            read(&path, &module, sources);
        } else {
            let text = fs::read_to_string(&path).unwrap();
            let code = text.split("#[cfg(test)]").next().unwrap().lines();
            let code = code.filter(|line| !line.trim_start().starts_with("//"));
            sources.insert(module.replace("crate::lib", "crate"), Vec::from_iter(code).join("\n"));
        }
    }
}

fn graph(sources: &BTreeMap<String, String>) -> Graph {
    let path = Regex::new(r"\b(crate|super)((?:::\w+)*)(?:::\{([^;]*)\})?").unwrap();
    let mut graph = Graph::new();
    for (module, code) in sources {
        let parent = module.rsplit_once("::").map(|(parent, _)| parent);
        if let Some(parent) = parent {
            graph.entry(parent.to_owned()).or_default().insert(module.clone());
        }

        for found in path.captures_iter(code).filter(|it| it[0].contains("::")) {
            let root = if &found[1] == "super" { parent.unwrap() } else { "crate" };
            for item in found.get(3).map_or("", |it| it.as_str()).split(',') {
                let mut target = format!("{root}{}::{}", &found[2], item.trim());
                while !sources.contains_key(&target) {
                    target.truncate(target.rfind("::").unwrap());
                }
                graph.entry(module.clone()).or_default().insert(target);
            }
        }
    }
    graph
}

/// Returns the modules that are in a cycle, or import one that is.
fn cyclic(mut graph: Graph) -> Vec<String> {
    loop {
        let modules = BTreeSet::from_iter(graph.keys().cloned());
        graph.retain(|_, imports| !imports.is_disjoint(&modules));
        if graph.len() == modules.len() {
            return modules.into_iter().collect();
        }
    }
}

#[test]
fn files_have_no_import_cycle() {
    let mut sources = BTreeMap::new();
    read(&squall_tests::root().join("sim/testbed/src"), "crate", &mut sources);
    assert_eq!(cyclic(graph(&sources)), [""; 0]);

    for import in ["use crate::Testbed;", "use crate::{images, project::Project};"] {
        let mut changed = sources.clone();
        changed.get_mut("crate::planner").unwrap().push_str(import);
        assert!(cyclic(graph(&changed)).contains(&"crate::planner".to_owned()), "{import}");
    }
}
