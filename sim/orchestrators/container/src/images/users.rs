//! Images that start as a non-root user, and so cannot write to the root-owned directory that
//! Docker creates for a missing bind mount source.

use std::path::Path;

use super::plain;

/// Image names, their uid, and the directory that their program must write to.
const WRITERS: [(&[&str], u32, &str); 14] = [
    (&["confluentinc/cp-kafka"], 1000, "/var/lib/kafka/data"),
    (&["dpage/pgadmin4"], 5050, "/var/lib/pgadmin"),
    (&["elasticsearch"], 1000, "/usr/share/elasticsearch/data"),
    (
        &["grafana/grafana", "grafana/grafana-enterprise", "grafana/grafana-oss"],
        472,
        "/var/lib/grafana",
    ),
    (&["grafana/loki"], 10_001, "/loki"),
    (&["jenkins/jenkins"], 1000, "/var/jenkins_home"),
    (&["mssql/server"], 10_001, "/var/opt/mssql"),
    (&["n8nio/n8n"], 1000, "/home/node/.n8n"),
    (&["nodered/node-red"], 1000, "/data"),
    (&["opensearchproject/opensearch"], 1000, "/usr/share/opensearch/data"),
    (&["prom/alertmanager", "prometheus/alertmanager"], 65_534, "/alertmanager"),
    (&["prom/prometheus", "prometheus/prometheus"], 65_534, "/prometheus"),
    (&["solr"], 8983, "/var/solr"),
    (&["sonatype/nexus3"], 200, "/nexus-data"),
];

/// The uid and the data directory of all Bitnami images.
const BITNAMI: (u32, &str) = (1001, "/bitnami");

/// Returns the non-root uid that needs write access to `directory` in this image.
pub fn non_root_writer(image: &str, directory: &str) -> Option<u32> {
    let (name, directory) = (Path::new(plain(image)), Path::new(directory));
    let is_bitnami = name.iter().any(|part| part.to_string_lossy().starts_with("bitnami"));
    if is_bitnami && directory.starts_with(BITNAMI.1) {
        return Some(BITNAMI.0);
    }
    let mut all = WRITERS.iter();
    let found = all.find(|(names, _, data)| {
        directory.starts_with(data) && names.iter().any(|known| name.ends_with(known))
    });
    found.map(|(_, user, _)| *user)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_directories_written_by_non_root_users_are_detected() {
        for (image, directory, user) in [
            ("grafana/grafana:11.1.0", "/var/lib/grafana/", Some(472)),
            ("grafana/grafana", "/etc/grafana/provisioning", None),
            (
                "docker.elastic.co/elasticsearch/elasticsearch:8.14.0",
                "/usr/share/elasticsearch/data",
                Some(1000),
            ),
            ("bitnami/postgresql:16", "/bitnami/postgresql", Some(1001)),
            ("public.ecr.aws/bitnami/redis", "/bitnami/redis/data", Some(1001)),
            ("postgres:16", "/var/lib/postgresql/data", None),
            ("corp/mysolr", "/var/solr", None),
        ] {
            assert_eq!(non_root_writer(image, directory), user, "{image}");
        }
    }
}
