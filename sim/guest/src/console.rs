//! Input and output of a shell on a simulated host: an interactive terminal, or a script.
//!
//! With a terminal, the shell gets a pseudoterminal as with `docker exec -it`, and this module
//! relays the data. Any other input is read to EOF first, so that the run does not depend on how
//! fast the commands arrive.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, MemfdFlags, Mode, OFlags};
use rustix::pty::{OpenptFlags, ioctl_tiocgptpeer, unlockpt};
use rustix::termios::{OptionalActions, OutputModes, SpecialCodeIndex, Termios};

use crate::fd;

/// Capacity of the output pipe, in bytes.
const OUTPUT_CAPACITY: usize = 1 << 20;
/// Number of times to check for a signal after a key press, such as Ctrl-C.
const SIGNAL_CHECKS: u32 = 50;
/// Device number of `/dev/tty`, the controlling terminal (the kernel's devices.txt).
const DEV_TTY: (u32, u32) = (5, 0);

/// The input and output of a shell on a simulated host.
#[derive(Debug)]
pub struct Console {
    /// The shell's stdin. `output` is its stdout and stderr.
    input: OwnedFd,
    output: OwnedFd,
    /// The simulator's end of the pipe or pseudoterminal, used to read the shell's output and write
    /// its input.
    ours: File,
    user_output: File,
    keyboard: Option<RawTerminal>,
}

/// The user's terminal, in raw mode until the console is dropped.
#[derive(Debug)]
struct RawTerminal {
    file: OwnedFd,
    before: Termios,
    signal_checks_left: u32,
}

/// A command to run in a guest's sandbox, with its console.
pub(crate) struct ExecSession {
    pub(crate) config: crate::Config,
    pub(crate) console: Console,
    /// Receives the command's exit status or spawn error. Dropping the receiver kills the command.
    pub(crate) exit_sender: tokio::sync::oneshot::Sender<Result<i32, crate::Error>>,
}

impl Console {
    /// Creates a console from an input, which may be a terminal, and an output.
    pub fn new(input: OwnedFd, output: OwnedFd) -> io::Result<Self> {
        if rustix::termios::isatty(&input) {
            Self::from_terminal(input, output.into())
        } else {
            Self::from_script(input.into(), output.into())
        }
    }

    fn from_script(mut input: File, user_output: File) -> io::Result<Self> {
        let mut commands = File::from(rustix::fs::memfd_create("commands", MemfdFlags::CLOEXEC)?);
        io::copy(&mut input, &mut commands)?;
        commands.rewind()?;
        let (ours, output) = fd::output_pipe(OUTPUT_CAPACITY)?;
        Ok(Self { input: commands.into(), output, ours, user_output, keyboard: None })
    }

    fn from_terminal(file: OwnedFd, user_output: File) -> io::Result<Self> {
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC | OFlags::NONBLOCK;
        let ours = rustix::fs::open("/dev/ptmx", flags, Mode::empty())?;
        unlockpt(&ours)?;
        let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
        let slave = ioctl_tiocgptpeer(&ours, flags)?;
        let before = rustix::termios::tcgetattr(&file)?;
        let mut slave_modes = before.clone();
        slave_modes.special_codes[SpecialCodeIndex::VSUSP] = 0; // disable Ctrl-Z: a stopped job could not be resumed
        rustix::termios::tcsetattr(&slave, OptionalActions::Now, &slave_modes)?;
        rustix::termios::tcsetwinsize(&slave, rustix::termios::tcgetwinsize(&file)?)?;
        let mut raw = before.clone();
        raw.make_raw();
        // Keep newline translation, because the run continues to print its report.
        raw.output_modes |= OutputModes::OPOST | OutputModes::ONLCR;
        rustix::termios::tcsetattr(&file, OptionalActions::Now, &raw)?;
        Ok(Self {
            output: slave.try_clone()?,
            input: slave,
            ours: ours.into(),
            user_output,
            keyboard: Some(RawTerminal { file, before, signal_checks_left: 0 }),
        })
    }

    /// Returns duplicates of the shell's input and output fds.
    pub(crate) fn shell_fds(&self) -> io::Result<[OwnedFd; 2]> {
        Ok([self.input.try_clone()?, self.output.try_clone()?])
    }

    pub(crate) fn is_terminal(&self) -> bool {
        self.keyboard.is_some()
    }

    /// Returns true if a guest's fd refers to this console's terminal.
    pub(crate) fn is_terminal_fd(&self, file: &OwnedFd) -> bool {
        let device = |file: &OwnedFd| {
            let stat = rustix::fs::fstat(file).ok()?;
            let is_device = FileType::from_raw_mode(stat.st_mode) == FileType::CharacterDevice;
            is_device.then_some(stat.st_rdev)
        };
        let (major, minor) = DEV_TTY;
        let device_of = device(file);
        self.is_terminal()
            && device_of.is_some()
            && (device_of == device(&self.input)
                || device_of == Some(rustix::fs::makedev(major, minor)))
    }

    /// Prints a line to the user.
    pub(crate) fn print_line(&mut self, line: &str) {
        let _ = writeln!(self.user_output, "{line}\r"); // the output may be closed, for example by `head`
    }

    /// Relays pending output and input. Returns true if there was any.
    pub(crate) fn relay(&mut self) -> bool {
        let mut buffer = [0_u8; 65_536];
        let mut has_relayed = false;
        while let Ok(length @ 1..) = self.ours.read(&mut buffer) {
            let _ = self.user_output.write_all(&buffer[..length]); // the output may be closed
            has_relayed = true;
        }
        if let Some(keyboard) = &mut self.keyboard
            && is_ready(&[&keyboard.file], Some(Duration::ZERO))
        {
            let length = rustix::io::read(&keyboard.file, &mut buffer).unwrap_or(0);
            // Translate EOF on the terminal to Ctrl-D.
            let typed = if length == 0 { &[4][..] } else { &buffer[..length] };
            let _ = self.ours.write_all(typed); // excess input is dropped, as on a real terminal
            // The tty layer turns some keys into signals asynchronously. Polling the slave side
            // makes it start now.
            is_ready(&[&self.input], Some(Duration::ZERO));
            keyboard.signal_checks_left = SIGNAL_CHECKS;
            has_relayed = true;
        }
        has_relayed
    }

    /// Returns true if a recent key press may have raised a signal since the last call.
    pub(crate) fn may_have_signalled(&mut self) -> bool {
        self.keyboard.as_mut().is_some_and(|keyboard| {
            let may_have = keyboard.signal_checks_left > 0;
            keyboard.signal_checks_left = keyboard.signal_checks_left.saturating_sub(1);
            may_have
        })
    }

    /// Blocks in wall-clock time until there is input or output, or until `timeout` has elapsed.
    pub(crate) fn wait(&self, timeout: Option<Duration>) {
        if let Some(keyboard) = &self.keyboard {
            let size = rustix::termios::tcgetwinsize(&keyboard.file);
            let _ = size.and_then(|size| rustix::termios::tcsetwinsize(&self.input, size)); // best effort
            is_ready(&[&keyboard.file, &self.ours.as_fd()], timeout);
        }
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        self.relay();
        if let Some(keyboard) = &self.keyboard {
            let now = OptionalActions::Now;
            let _ = rustix::termios::tcsetattr(&keyboard.file, now, &keyboard.before); // the terminal may be gone
        }
    }
}

fn is_ready(files: &[&dyn AsFd], timeout: Option<Duration>) -> bool {
    let files = files.iter();
    let mut polled: Vec<PollFd<'_>> =
        files.map(|file| PollFd::from_borrowed_fd(file.as_fd(), PollFlags::IN)).collect();
    let timeout = timeout.and_then(|time| Timespec::try_from(time).ok());
    poll(&mut polled, timeout.as_ref()).is_ok_and(|count| count > 0)
}
