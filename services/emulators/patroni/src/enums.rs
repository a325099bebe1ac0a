//! Enums for Patroni's states, roles and callback events.

macro_rules! string_enums {
    ($($(#[$outer:meta])+ $name:ident { $($(#[$inner:meta])* $variant:ident = $word:literal,)+ })+) => {$(
        $(#[$outer])+
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Deserialize)]
        pub enum $name {
            $(
                #[doc = concat!("`", $word, "`")]
                #[serde(rename = $word)]
                $(#[$inner])*
                $variant,
            )+
        }

        impl $name {
            /// Returns the name that Patroni uses.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $word,)+
                }
            }
        }
    )+};
}

string_enums! {
    /// The state of PostgreSQL.
    #[derive(Default)]
    State {
        #[default]
        Stopped = "stopped",
        Starting = "starting",
        StartFailed = "start failed",
        Running = "running",
        Stopping = "stopping",
        StopFailed = "stop failed",
        Restarting = "restarting",
        Crashed = "crashed",
        CreatingReplica = "creating replica",
        Initializing = "initializing new cluster",
    }

    /// The replication role of a PostgreSQL server.
    #[derive(Default)]
    Role {
        /// There is no data directory yet.
        #[default]
        Uninitialized = "uninitialized",
        Replica = "replica",
        /// Promotion has started but not finished.
        Promoted = "promoted",
        /// The primary.
        Master = "master",
        /// A former primary that does not follow a leader yet.
        Demoted = "demoted",
    }

    /// An event that triggers a callback.
    Event {
        Reload = "on_reload",
        Restart = "on_restart",
        RoleChange = "on_role_change",
        Start = "on_start",
        Stop = "on_stop",
    }
}

impl State {
    /// Returns true if a server in this state may respond to queries.
    pub fn may_respond(self) -> bool {
        matches!(self, Self::Running | Self::Restarting | Self::Starting)
    }
}

impl Role {
    pub fn is_primary(self) -> bool {
        matches!(self, Self::Promoted | Self::Master)
    }
}
