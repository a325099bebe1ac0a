//! Names of the log format variables, without the leading `%` (configuration.txt 8.2.4).

macro_rules! fields {
    ($($name:ident)*) => {
        /// A log format variable.
        #[allow(non_camel_case_types)] // Names are case-sensitive: `%t` and `%T` differ.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Field {
            $($name,)*
        }

        const FIELDS: &[(&str, Field)] = &[$((stringify!($name), Field::$name),)*];
    };
}

fields! {
    ci cp fi fp bi bp si sp t T Ts ms tr ft f b s Tw Tc Tr Td Th Ti TR Tq Ta Tt B U ST ts tsc CC CS
    hr hs r HM HU HP HQ HV ac fc bc sc rc sq bq H pid rt
}

impl Field {
    /// Returns the longest variable name that is a prefix of `text`, so `%Tt` takes precedence over
    /// `%T`.
    pub(super) fn parse_prefix(text: &str) -> Option<(&'static str, Self)> {
        let fits = FIELDS.iter().filter(|(name, _)| text.starts_with(name));
        fits.max_by_key(|(name, _)| name.len()).copied()
    }

    /// Returns true if HAProxy rejects this variable in `mode tcp`.
    pub(super) fn is_http_only(self) -> bool {
        use Field as F;
        matches!(
            self,
            F::CC
                | F::CS
                | F::HM
                | F::HP
                | F::HQ
                | F::HU
                | F::HV
                | F::TR
                | F::Ta
                | F::Ti
                | F::Tq
                | F::Tr
                | F::r
                | F::tr
        )
    }
}
