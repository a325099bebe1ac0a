//! The `signal` step.

use squall_fault::ProcessSignal;
use squall_yaml::{InvalidValue, OrderedMap};

use super::{ProcessAction, RawAction, StepAction};
use crate::file::Located;
use crate::file::values::{NonEmptyList, RawNames};

/// `{TARGET: SIGNAL}`, or `{target: TARGETS, signal: SIGNAL}`.
pub(super) type RawSignal = OrderedMap<Located<String>, RawNames>;

pub(super) fn into_action(OrderedMap(entries): RawSignal) -> Result<StepAction, InvalidValue> {
    let invalid = || {
        let help = "write `signal: {proxy: SIGHUP}` or `signal: {target: proxy, signal: SIGHUP}`";
        InvalidValue::new("`signal` takes a target and one signal", help)
    };
    let value = |key: &str| {
        let entry = entries.iter().find(|(name, _)| name.value == key);
        entry.map(|(_, value)| &value.0).ok_or_else(invalid)
    };
    let (targets, names) = match &entries[..] {
        [(target, names)] if target.value != "target" => (vec![target.clone()], &names.0),
        [_, _] => (value("target")?.clone(), value("signal")?),
        _ => return Err(invalid()),
    };
    let [name] = &names[..] else {
        return Err(invalid());
    };
    let signal = ProcessSignal::parse(&name.value).ok_or_else(|| {
        let known = ProcessSignal::ALL.map(|signal| signal.to_string()).join(", ");
        let help =
            format!("use one of {known}; for SIGSTOP and SIGCONT, use `pause` and `unpause`");
        InvalidValue::new(format!("unsupported signal `{}`", name.value), help)
    })?;
    Ok(StepAction::on_hosts(ProcessAction::Signal(signal), targets))
}

pub(super) fn to_raw(targets: RawNames, signal: ProcessSignal) -> RawAction {
    let text = |value: &str| Located::from(value.to_owned());
    let signal = NonEmptyList(vec![text(&signal.to_string())]);
    RawAction::Signal(OrderedMap(vec![(text("target"), targets), (text("signal"), signal)]))
}
