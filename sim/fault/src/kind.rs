//! The kinds of faults that stay active until they are healed.

macro_rules! kinds {
    ($($(#[$doc:meta])+ $kind:ident = $name:literal,)+) => {
        /// The kind of a link or host fault, named after its scenario step.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $($(#[$doc])+ $kind,)+
        }

        impl Kind {
            /// All fault kinds.
            pub const ALL: [Self; [$($name),+].len()] = [$(Self::$kind),+];

            /// Returns the name of this kind in scenario files.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)+
                }
            }
        }
    };
}

kinds! {
    /// A link drops all packets.
    Partition = "partition",
    /// A link delays packets.
    Latency = "latency",
    /// A link loses packets.
    Loss = "loss",
    /// A link duplicates packets.
    Duplicate = "duplicate",
    /// A link corrupts packets.
    Corrupt = "corrupt",
    /// A link reorders packets.
    Reorder = "reorder",
    /// A link has limited bandwidth.
    Rate = "rate",
    /// A host is under CPU stress.
    Stress = "stress",
    /// A disk is slow, full or failing.
    Disk = "disk",
    /// A host's clock is skewed.
    Clock = "clock",
    /// HTTP messages are delayed, modified or aborted.
    Http = "http",
    /// DNS lookups fail or return random addresses.
    Dns = "dns",
}
