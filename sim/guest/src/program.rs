//! Builder methods for defining a guest in a Rust test.

use std::time::Duration;

use squall_units::Time;

use crate::settings::Guest;

impl Guest {
    /// Creates a guest from a locally installed program, given as a path or as a name to look up in
    /// `PATH`. Relative paths start at the package directory, where `cargo test` runs tests.
    ///
    /// ```
    /// use squall_guest::Guest;
    ///
    /// let shop = Guest::new("python3").arg("app.py").env("PORT", "8000").current_dir("shop");
    /// ```
    pub fn new(program: &str) -> Self {
        Self::default().arg(program)
    }

    pub(crate) fn from_command(command: &[String]) -> Self {
        command.iter().fold(Self::default(), |guest, word| guest.arg(word))
    }

    #[must_use]
    pub fn arg(mut self, arg: &str) -> Self {
        self.command.push(arg.to_owned().into());
        self
    }

    /// Sets an environment variable in addition to the container's.
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.env.insert(name.to_owned(), value.to_owned());
        self
    }

    #[must_use]
    pub fn current_dir(mut self, directory: &str) -> Self {
        self.directory = Some(directory.to_owned().into());
        self
    }

    /// Sets the simulated CPU time for each request that the guest serves.
    #[must_use]
    pub fn cpu_per_request(mut self, time: Duration) -> Self {
        self.cpu_per_request = Time(time);
        self
    }

    /// Sets the user to run as, by name or uid. Default: the container's user.
    #[must_use]
    pub fn user(mut self, user: &str) -> Self {
        self.user = Some(user.to_owned().into());
        self
    }
}
