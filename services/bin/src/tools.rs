//! Emulated commands of the PostgreSQL and etcd images, in addition to those of the
//! [shell](squall_shell).

#[cfg(feature = "etcd")]
mod etcdctl;
#[cfg(feature = "etcd")]
mod grpc;
#[cfg(feature = "postgres")]
mod pg_isready;
#[cfg(feature = "postgres")]
mod postgres;
#[cfg(feature = "postgres")]
mod psql;

use squall_shell::tool::KnownTool;
#[cfg(any(feature = "etcd", feature = "postgres"))]
use squall_shell::tool::into_parsed_tool;

pub(crate) const TOOLS: &[KnownTool] = &[
    #[cfg(feature = "etcd")]
    KnownTool::new(&["etcdctl"], |_, args| into_parsed_tool(etcdctl::etcdctl(args))),
    #[cfg(feature = "etcd")]
    KnownTool::new(&["grpc_health_probe", "grpc-health-probe"], |_, args| {
        into_parsed_tool(grpc::health_probe(args))
    }),
    #[cfg(feature = "postgres")]
    KnownTool::new(&["pg_isready"], |_, args| into_parsed_tool(pg_isready::pg_isready(args))),
    #[cfg(feature = "postgres")]
    KnownTool::new(&["psql"], |_, args| into_parsed_tool(psql::psql(args))),
    #[cfg(feature = "postgres")]
    KnownTool::new(&postgres::NAMES, |name, args| into_parsed_tool(postgres::postgres(name, args))),
    #[cfg(not(feature = "etcd"))]
    KnownTool::new(&["etcdctl", "grpc_health_probe", "grpc-health-probe"], |_, _| {
        Err(crate::missing_feature_message("etcd"))
    }),
    #[cfg(not(feature = "postgres"))]
    KnownTool::new(
        &[
            "pg_isready",
            "psql",
            "initdb",
            "pg_ctl",
            "pg_basebackup",
            "pg_rewind",
            "pg_controldata",
            "postgres",
        ],
        |_, _| Err(crate::missing_feature_message("postgres")),
    ),
];
