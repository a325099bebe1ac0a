//! Who plays a container: one decision, for Compose and Kubernetes alike.
//!
//! The first of these that there is:
//!
//! 1. whom the scenario names
//! 2. the double of its image, or of the program that its command starts, if it knows all files of the container; that of
//!    PostgreSQL not for real programs, since it understands a part of SQL
//! 3. the image itself, if it lies on this machine
//! 4. the real program, if it is installed here: also `python3` for the user's own script, if its image has nothing else
//! 5. the stand-in, for services of the user's own: never for well-known software
//!
//! A tool that no request goes through is played by nobody. Everything else is refused, with the ways on.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use squall_host::launch::SourceFile;
use squall_host::{Diagnostic, Diagnostics, Facts, Files, Launch, Origin};
use squall_record::{Played, Player};

use crate::images::{
    self, APP, COMMANDS, DOUBLE, KnownImage, LocalImage, NOBODY, REAL, WantedImage,
};
use crate::plan::{ChosenProgram, PlanningContext};
use crate::scripts;

/// A container, as its manifest describes it.
pub(crate) struct ContainerManifest<'a> {
    pub(crate) name: &'a str,
    /// Whom the scenario names for it, and not only for its image.
    pub(crate) chosen: Option<&'a ChosenProgram>,
    /// Its image; none if it is only built.
    pub(crate) image: Option<&'a str>,
    pub(crate) deployed: &'a WantedImage,
    /// Whether its image has files that only the image itself can show.
    pub(crate) has_unseen_files: bool,
    /// The image on which that is built, or itself.
    pub(crate) base: &'a str,
    /// Where files and volumes are mounted.
    pub(crate) mounted: &'a [&'a str],
    /// Its command line, as far as it is written down.
    pub(crate) written: &'a [String],
    /// The same with the text of the script that it names.
    pub(crate) script: Option<&'a [String]>,
    /// Reads the files of its containers.
    pub(crate) text: &'a dyn Fn(&str) -> Option<String>,
    /// Whether the image's own entry point gets these words.
    pub(crate) is_entered: bool,
    /// Whether others wait until it has ended.
    pub(crate) is_job: bool,
    /// Whether it has a terminal, or its standard input is open.
    pub(crate) is_attended: bool,
}

/// Who plays a container, and what he is told.
#[derive(Debug)]
pub(crate) struct ContainerPlayer {
    pub(crate) program: String,
    pub(crate) settings: Option<SourceFile>,
    pub(crate) args: Vec<String>,
    /// The well-known image that the container's is, or is built on.
    pub(crate) image: Option<&'static KnownImage>,
    /// Its program is not what the image has inside, so commands that are run beside it are not there.
    pub(crate) stands_in: bool,
    /// The files that it has, if they are those of the image.
    pub(crate) deployed: Option<LocalImage>,
    /// What would bring the image that somebody else plays now.
    pub(crate) lacks: Option<String>,
    /// What of its command is not played.
    pub(crate) remarks: Vec<String>,
}

impl ContainerPlayer {
    /// What asks for its health in the place of `line`, which nobody here can run, and what is said of that.
    pub(crate) fn asks(&self, line: &str) -> (Vec<String>, String) {
        let port = self.image.and_then(|image| image.port);
        let option = self.args.iter().position(|arg| arg == "--port");
        let own = option.and_then(|at| self.args.get(at + 1)?.parse().ok());
        let (ask, instead) = match own.or(port).filter(|_| self.program == REAL) {
            Some(port) => {
                let ask = ["nc", "-z", "localhost", &port.to_string()].map(str::to_owned);
                let instead = format!("a connection to port {port} is in its place");
                (ask.to_vec(), instead)
            }
            None => {
                let instead = format!("it passes while {} runs", self.program);
                (vec!["true".to_owned()], instead)
            }
        };
        (ask, format!("`{line}` is not run; {instead}"))
    }
}

/// Why nobody can play a container, and what to do about it.
#[derive(Debug)]
pub(crate) enum PlayerRefusal {
    Image(String, String),
    Command(String, String),
}

/// What the record of a run says of a container that is played by `program`, started like this.
pub(crate) fn played(
    (name, image): (String, Option<String>),
    program: &str,
    launch: &Launch,
    facts: &Facts,
) -> Played {
    let by = match program {
        REAL if launch.image.is_some() => Player::Image,
        REAL => Player::RealProgram,
        NOBODY => Player::Nobody,
        APP => Player::App,
        program if images::known_program(program).is_some() => Player::Double,
        _ => Player::Service,
    };
    let started = facts.program.as_ref().or(launch.args.first()).filter(|_| program == REAL);
    let program = started.map_or(program, |it| it);
    Played {
        name,
        image,
        by,
        program: program.to_owned(),
        version: None,
        assumed: facts.taken_for.clone(),
    }
}

/// Decides who plays a container.
pub(crate) fn cast(
    part: &ContainerManifest<'_>,
    around: &PlanningContext<'_>,
) -> Result<ContainerPlayer, PlayerRefusal> {
    let argv = images::unwrapped(part.written);
    let image = part.known();
    // The command decides before the image: `FROM postgres` with `CMD ["patroni", …]` is a Patroni.
    let known = images::known_executable(&argv).or(image);
    let ours = images::node_program(&argv);
    let double = known.and_then(KnownImage::double).or(ours);
    let chosen = part.chosen(double, around)?;
    let is_named = chosen.is_some();
    let wants_image = match &chosen {
        Some(chosen) => chosen.name == REAL && chosen.settings.is_none(),
        None if ours.is_some() => false,
        // `image: nginx` with a `build:` beside it says what comes of that.
        None if double.is_some() => {
            part.has_unseen_files && part.image.and_then(images::known).is_none()
        }
        None => match known {
            Some(known) => known.program == REAL,
            None => !around.programs.contains_key(images::ALL_OTHERS),
        },
    };
    let find = around.images.filter(|_| wants_image);
    let (deployed, lacks) = match find.map(|find| find(part.deployed)) {
        Some(Ok(found)) => (Some(found), None),
        Some(Err(lacks)) => (None, Some(lacks)),
        None => (None, None),
    };
    let program = match (chosen, double, known) {
        _ if deployed.is_some() => REAL.into(),
        (Some(program), ..) => program,
        (None, Some(double), _) => double.into(),
        (None, None, Some(known)) => known.program.into(),
        (None, None, None) if part.is_interpreted(&argv, around) => REAL.into(),
        (None, None, None) => part.own(around)?,
    };
    let double = image.and_then(KnownImage::double);
    let mut role = ContainerPlayer {
        stands_in: double.is_none() || ![double, Some(COMMANDS)].contains(&Some(&program.name)),
        program: program.name,
        settings: program.settings,
        args: Vec::new(),
        image,
        deployed,
        lacks,
        remarks: Vec::new(),
    };
    if role.deployed.is_some() {
        role.stands_in = false;
        return Ok(role); // its command is what manifest and image say together
    }
    if part.written.is_empty() && !is_named && !part.is_job && images::prompts(part.base) {
        // Some stacks want just that: a container that holds a volume, or a tool for `docker compose run`.
        let command: &[&str] = if part.is_attended { &["sleep", "infinity"] } else { &["true"] };
        COMMANDS.clone_into(&mut role.program);
        role.args = command.iter().map(|word| (*word).to_owned()).collect();
        if !part.is_attended {
            role.remarks.push(format!("{} has none, so it ends at once", part.base));
        }
        return Ok(role);
    }
    if let [entry] = part.written
        && argv.is_empty()
        && entry.rsplit('/').next().is_some_and(|name| name.starts_with("docker-entrypoint"))
        && (part.text)(entry).is_none() // it may start the program itself
        && image.is_some()
    {
        let message = format!(
            "`{entry}` alone ends at once: whoever names the entry point has to give the command, too"
        );
        let own = images::real_command(image, &[], part.text).unwrap_or_default();
        let help = format!("write the image's command behind it: `{}`", scripts::shown(&own));
        return Err(PlayerRefusal::Command(message, help));
    }
    // A web service never ends, so it stands for no job.
    if part.is_job && [APP, NOBODY].contains(&&*role.program) {
        COMMANDS.clone_into(&mut role.program);
        let said;
        (role.args, said) = part.job(around);
        role.remarks.extend(said);
    } else if role.program == REAL && role.settings.is_none() {
        role.args = part.real_command(image, argv, is_named, role.lacks.as_deref(), around)?;
        let program = role.args.first().map_or("", |program| program);
        if !images::siblings(program).is_empty() {
            let instead =
                part.image.map_or(String::new(), |image| format!(", not those of {image}"));
            let what = format!("`{program}` and its packages are those of this machine{instead}");
            role.remarks.push(what);
        }
    } else if ![REAL, NOBODY].contains(&&*role.program) {
        role.take(part, argv, around)?;
    }
    if role.program == COMMANDS {
        role.args = images::shell::named(part.base, role.args);
    }
    Ok(role)
}

impl ContainerManifest<'_> {
    /// What of a job's command is played, and what is said of the rest.
    fn job(&self, around: &PlanningContext<'_>) -> (Vec<String>, Option<String>) {
        let line = self.script.unwrap_or(self.written);
        if !line.is_empty() && (around.knows)(line).is_ok() {
            return (line.to_vec(), None);
        }
        match scripts::partly(line, around.knows) {
            Some((line, not_played)) => {
                let left = not_played.join("`, `");
                (line, Some(format!("a job, in which `{left}` ends well at once")))
            }
            None => {
                let said = "a job, which ends well at once";
                (vec!["true".to_owned()], Some(said.to_owned()))
            }
        }
    }

    /// The images that it can be known by.
    fn images(&self) -> [&str; 2] {
        [self.image.unwrap_or(self.base), self.base]
    }

    /// The well-known image that it has, or is built on.
    fn known(&self) -> Option<&'static KnownImage> {
        let [image, base] = self.images();
        let by_name = [image, base].into_iter().find_map(images::known);
        let alike = || images::alike(image, self.mounted).filter(|_| image == base);
        by_name.or_else(alike)
    }

    /// Whom the scenario names for it.
    fn chosen(
        &self,
        double: Option<&str>,
        around: &PlanningContext<'_>,
    ) -> Result<Option<ChosenProgram>, PlayerRefusal> {
        let programs = around.programs;
        let mut images = self.images().into_iter();
        let by_image = || images.find_map(|image| images::named(programs, image));
        let chosen = self.chosen.or_else(by_image);
        // `real: [patroni]` is for all that this double would play.
        let name = chosen.map(|chosen| &*chosen.name).or(double);
        let real = name.and_then(|name| programs.get(name)).filter(|it| it.name == REAL);
        let mut chosen = real.or(chosen).cloned();
        if let Some(program) = chosen.as_mut().filter(|chosen| chosen.name == DOUBLE) {
            let [shown, _] = self.images();
            double.unwrap_or_default().clone_into(&mut program.name);
            if double.is_none() {
                let message = format!("Squall has no double of {shown}");
                let help = format!("take `{}` out of `double:` in the scenario file", self.name);
                return Err(PlayerRefusal::Image(message, help));
            }
        }
        Ok(chosen)
    }

    /// Whether this machine can run the user's own script as its image would.
    fn is_interpreted(&self, argv: &[String], around: &PlanningContext<'_>) -> bool {
        let is_plain = self.deployed.build.is_none() && self.script.is_none();
        is_plain
            && !around.programs.contains_key(images::ALL_OTHERS)
            && self.image.is_some_and(|image| images::interprets(image, argv))
            && installed(argv, around).is_ok()
    }

    /// Who plays a service of the user's own.
    fn own(&self, around: &PlanningContext<'_>) -> Result<ChosenProgram, PlayerRefusal> {
        if let Some(program) = around.programs.get(images::ALL_OTHERS) {
            return Ok(program.clone());
        }
        let slip = self.image.filter(|_| self.deployed.build.is_none()).and_then(images::meant);
        if let Some(meant) = slip {
            let message = format!(
                "there is no official image {}",
                images::plain(self.image.unwrap_or_default())
            );
            let help = format!(
                "did you mean `{meant}`? If it is yours, say in a scenario file who plays it: `programs: {{{}: app}}`",
                self.name
            );
            return Err(PlayerRefusal::Image(message, help));
        }
        if let Some(stand_in) = around.stand_in {
            return Ok(stand_in.into());
        }
        let what = match self.image {
            Some(image) => format!("the image {image}"),
            None => "what it is built from".to_owned(),
        };
        let help = format!(
            "name the program that plays it in the scenario file: `programs: {{{}: PROGRAM}}`",
            self.name
        );
        let message = format!("no program is known for {what}");
        Err(PlayerRefusal::Image(message, help))
    }

    /// What a real program is started with. One that nobody has named must be there.
    fn real_command(
        &self,
        image: Option<&KnownImage>,
        argv: Vec<String>,
        is_named: bool,
        lacks: Option<&str>,
        around: &PlanningContext<'_>,
    ) -> Result<Vec<String>, PlayerRefusal> {
        let ([shown, _], name) = (self.images(), self.name);
        let argv = self.script.map_or(argv, <[String]>::to_vec);
        // `programs: {mine/lb: haproxy}` says which image one of the user's own is like.
        let mut images = self.images().into_iter();
        let like = || {
            let double = images.find_map(|image| images::named(around.programs, image))?;
            images::known_program(&double.name)
        };
        let Some(command) = images::real_command(image.or_else(like), &argv, self.text) else {
            let message = format!("nobody says which command the image {shown} runs");
            let bring = lacks.map(|lacks| format!("{lacks}; or ")).unwrap_or_default();
            let help = format!(
                "{bring}write it into the scenario file: `programs: {{{name}: {{run: [PROGRAM, ARGUMENT]}}}}`"
            );
            return Err(PlayerRefusal::Image(message, help));
        };
        match installed(&command, around) {
            Ok(found) => Ok(found),
            // What its program says of its input is told with everything else that is wrong there.
            Err(_) if is_named => Ok(command),
            Err(why) => {
                let message = format!("Squall has no double of {shown}, and {}", why.message);
                Err(PlayerRefusal::Image(message, ways_on(name, &why, lacks)))
            }
        }
    }
}

impl ContainerPlayer {
    /// Finds out what of the container's command is for the program, or whether a shell plays all of it.
    fn take(
        &mut self,
        part: &ContainerManifest<'_>,
        mut argv: Vec<String>,
        around: &PlanningContext<'_>,
    ) -> Result<(), PlayerRefusal> {
        let program = &mut self.program;
        let is_chosen = part.chosen.is_some() || images::known_program(program).is_none();
        if let Some(script) = part.script {
            match (around.knows)(script) {
                Err(reason) if is_chosen && program != COMMANDS => {
                    let line = scripts::shown(script);
                    let what = format!("the script `{line}` is not run: {reason}");
                    self.remarks.push(what);
                }
                // Where nothing else plays the image, the shell says what it does not know.
                _ => argv = script.to_vec(),
            }
        }
        let is_for_shell = || images::is_script(&argv) || (around.knows)(&argv).is_ok();
        if !is_chosen && images::arguments(program, &argv).is_none() && is_for_shell() {
            COMMANDS.clone_into(program);
        }
        let is_option = argv.first().is_some_and(|word| word.starts_with('-'));
        if let Some(args) = images::arguments(program, &argv) {
            self.args = args;
        } else if is_chosen && part.is_entered && is_option && program != APP {
            // Options without a command are for what the image starts by itself.
            self.args = argv;
        } else if is_chosen {
            let line = scripts::shown(&argv);
            let what = format!("`{line}` is not run, since {program} plays it");
            self.remarks.push(what);
        } else {
            let line = scripts::shown(&argv);
            let message = format!("`{line}` is not a command that {program} can play");
            let help = "run the program itself, without a script around it";
            return Err(PlayerRefusal::Command(message, help.to_owned()));
        }
        Ok(())
    }
}

/// What to do where only a real program can play this container and the machine lacks it, which `why` says. `image` says
/// what would bring the image.
fn ways_on(name: &str, why: &Diagnostic, image: Option<&str>) -> String {
    let install = why.help.as_deref().unwrap_or("install it");
    let install = [image, Some(install)].into_iter().flatten().collect::<Vec<_>>().join("; ");
    format!(
        "{install}; or say in a scenario file who plays it, `programs: {{{name}: {{run: [PROGRAM, ARGUMENT]}}}}`, or leave it out, `without: [{name}]`"
    )
}

/// The command of a real program as this machine has it: `mariadbd` can play `mysqld`.
fn installed(command: &[String], around: &PlanningContext<'_>) -> Result<Vec<String>, Diagnostic> {
    let Some(real) = (around.load)(REAL) else {
        return Err(Diagnostic::new("real programs cannot be run here"));
    };
    let first = command.first().map_or("", |first| first);
    let known = images::known_executable(command);
    let kin = known.map_or_else(|| images::siblings(first), |known| known.executables);
    let kin = kin.iter().map(|name| [&[(*name).to_owned()], &command[1..]].concat());
    let mut why = None;
    for command in std::iter::once(command.to_vec()).chain(kin) {
        let launch = Launch { args: command.clone(), files: Files::none(), ..Launch::default() };
        match real.load(&launch) {
            Ok(_) => return Ok(command),
            Err(Diagnostics(list)) => why = why.or(list.into_iter().next()),
        }
    }
    Err(why.unwrap_or_else(|| Diagnostic::new("its program is not there")))
}

/// The double that understands a part of a language, and what is said of that. What a real program says to it shows only
/// in the run.
const PARTIAL: (&str, &str) = ("postgres", "the double of PostgreSQL understands a part of SQL");

/// What a plan shows of containers that a real program should play instead of their double.
#[derive(Debug, Default)]
pub(crate) struct HandedOver {
    /// Where the double does not understand all of its input, by the name that a scenario has for the container: the first
    /// thing that it does not understand.
    refused: RefCell<BTreeMap<String, Diagnostic>>,
    /// Those with the [`PARTIAL`] double, if nobody asked for it.
    partial: RefCell<BTreeMap<String, (WantedImage, Origin)>>,
    /// Whether a real program takes part of which nobody knows whom it asks.
    has_unknown: Cell<bool>,
    /// The hosts, and all other words, in the environments of well-known real programs.
    asked: RefCell<BTreeSet<String>>,
}

impl HandedOver {
    /// Notes who plays a container whose double, if it has one, understands its input. A scenario can have several names
    /// for it.
    pub(crate) fn see(
        &self,
        names: &[&str],
        program: &str,
        launch: &Launch,
        deployed: &WantedImage,
        origin: &Origin,
        around: &PlanningContext<'_>,
    ) {
        if program == REAL && images::known(&deployed.reference).is_some() {
            let is_other = |letter: char| !letter.is_alphanumeric() && !"-_".contains(letter);
            let words = launch.env.values().flat_map(|value| value.split(is_other));
            self.asked.borrow_mut().extend(words.map(str::to_owned));
        } else if program == REAL {
            self.has_unknown.set(true);
        }
        let programs = around.programs;
        let is_named = names.iter().any(|name| programs.contains_key(*name))
            || images::named(programs, &deployed.reference).is_some();
        if program == PARTIAL.0 && !is_named {
            let about = (deployed.clone(), origin.clone());
            self.partial.borrow_mut().insert(names[0].to_owned(), about);
        }
    }

    /// Notes that the real program must play this container, if it can. What is wrong otherwise.
    pub(crate) fn note(
        &self,
        name: &str,
        program: &str,
        deployed: &WantedImage,
        refused: Diagnostics,
        around: &PlanningContext<'_>,
    ) -> Vec<Diagnostic> {
        let are_unplayed = refused.are_unplayed();
        let Diagnostics(mut refused) = refused;
        match are_unplayed.then(|| real_of(program, deployed, around)).flatten() {
            None => return refused,
            Some(Ok(())) if around.programs.contains_key(name) => {
                let way = format!("the real program plays it: `real: [{name}]`");
                refused.iter_mut().for_each(|one| one.add_help(&way));
            }
            Some(Ok(())) => {
                let first = refused[0].clone();
                self.refused.borrow_mut().entry(name.to_owned()).or_insert(first);
            }
            Some(Err(install)) => {
                let way =
                    format!("Squall takes the real program by itself if it is there: {install}");
                refused.iter_mut().for_each(|one| one.add_help(&way));
            }
        }
        refused
    }

    /// Partial doubles beside real programs: those whom a real program can replace, and a warning for each other.
    fn partial(
        self,
        around: &PlanningContext<'_>,
    ) -> (BTreeMap<String, Diagnostic>, Vec<Diagnostic>) {
        let (program, message) = PARTIAL;
        let (mut replaced, mut warnings) = (BTreeMap::new(), Vec::new());
        let (has_unknown, asked) = (self.has_unknown.get(), self.asked.into_inner());
        let partial = self.partial.into_inner().into_iter();
        for (name, (deployed, origin)) in
            partial.filter(|(name, _)| has_unknown || asked.contains(name))
        {
            let why = Diagnostic::at(origin, format!("{name}: {message}"));
            match real_of(program, &deployed, around) {
                Some(Err(install)) => {
                    let help = format!("for the whole of it, {install}");
                    warnings.push(why.help(help));
                }
                _ => drop(replaced.insert(name, why)),
            }
        }
        (replaced, warnings)
    }
}

/// Whether the real program can play in the place of its double; what would bring it, otherwise.
fn real_of(
    program: &str,
    deployed: &WantedImage,
    around: &PlanningContext<'_>,
) -> Option<Result<(), String>> {
    let executable = images::known_program(program)?.executables.first()?;
    if around.images.is_some_and(|find| find(deployed).is_ok()) {
        return Some(Ok(()));
    }
    let found = installed(&[(*executable).to_owned()], around);
    Some(found.map(drop).map_err(|why| why.help.unwrap_or_default()))
}

/// Makes a plan. Where a double does not understand its input, the real program plays that container, and a warning says
/// so with the line.
pub(crate) fn with_real_programs<P>(
    around: &PlanningContext<'_>,
    plan: impl Fn(&PlanningContext<'_>, &HandedOver) -> Result<P, Diagnostics>,
) -> Result<(P, Vec<Diagnostic>), Diagnostics> {
    let mut programs = around.programs.clone();
    let mut warnings = Vec::new();
    loop {
        let handed = HandedOver::default();
        let around = PlanningContext { programs: &programs, ..*around };
        let planned = plan(&around, &handed);
        let (replaced, lacking) = match planned {
            Ok(_) => handed.partial(&around),
            Err(_) => (handed.refused.take(), Vec::new()),
        };
        if replaced.is_empty() {
            warnings.extend(lacking);
            return planned.map(|plan| (plan, warnings));
        }
        for (name, why) in replaced {
            let message = format!("{}, so the real program plays {name}", why.message);
            warnings.push(Diagnostic { message, ..why });
            programs.insert(name, REAL.into());
        }
    }
}
