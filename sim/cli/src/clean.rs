//! `squall clean`: removes Docker and Kubernetes resources left behind by killed runs and sweeps.

use std::fs;
use std::path::Path;

use squall_image::Cleaned;
use squall_platform_kubernetes::ClusterContext;
use squall_scenario::plan::{CHECKOUT_MARKER, CHECKOUTS};
use squall_testbed::images;

use crate::exit::{CommandExit, CommandResult, bad_input, print_stderr, setup_error};

pub(crate) fn clean(context: Option<&str>) -> CommandResult {
    let context = match ClusterContext::choose(context) {
        Ok(context) => context,
        Err(why) => return print_reports([clean_docker(), Err(why)]),
    };
    let name = context.name();
    let runs = squall_platform_kubernetes::clean(&context);
    let runs = runs.map_err(|error| format!("{name}: {error}"));
    // Sweeps need permissions in only one namespace, so this can succeed although the above failed.
    let sweeps =
        squall_sweep::cluster::clean(name).map_err(|error| format!("sweeps on {name}: {error}"));
    print_reports([clean_docker(), runs, sweeps])
}

fn clean_docker() -> Result<squall_platform_common::CleanupReport, String> {
    #[cfg(feature = "docker")]
    return squall_platform_docker::clean().map_err(|error| error.to_string());
    #[cfg(not(feature = "docker"))]
    Err(crate::platform::NO_DOCKER.to_owned())
}

fn print_reports<const N: usize>(
    platforms: [Result<squall_platform_common::CleanupReport, String>; N],
) -> CommandResult {
    if platforms.iter().all(Result::is_err) {
        let reasons = Vec::from_iter(platforms.into_iter().filter_map(Result::err));
        return Err(bad_input(reasons.join("\n")));
    }
    let mut is_clean = true;
    for platform in platforms {
        let report = match platform {
            Ok(report) => report,
            Err(why) => {
                print_stderr(format_args!("note: skipped: {why}"));
                continue;
            }
        };
        is_clean &= report.removed.is_empty();
        for resource in report.removed {
            print_stderr(format_args!("removed: {resource}"));
        }
        for run in report.spared {
            print_stderr(format_args!(
                "kept: resources of `squall-{run}`, which is still running or was killed less than a minute ago"
            ));
        }
    }
    if is_clean {
        print_stderr("nothing to remove");
    }
    Ok(CommandExit::Passed)
}

/// Runs `squall clean --images`, which removes the unpacked images and the checkouts of Git revisions.
pub(crate) fn images() -> CommandResult {
    let Cleaned { freed_bytes, in_use } =
        images::store().and_then(|it| it.clean()).map_err(setup_error)?;
    print_stderr(format_args!("removed: unpacked images, {} MB", freed_bytes / 1_000_000));
    if let Some(cache) = squall_subprocess::cache::directory()
        && remove_checkouts(&cache.join(CHECKOUTS)).map_err(setup_error)?
    {
        print_stderr(format_args!("removed: checkouts of Git revisions"));
    }
    for image in in_use {
        print_stderr(format_args!("kept: {image}, which is in use"));
    }
    Ok(CommandExit::Passed)
}

/// Removes the checkouts in `directory`, and nothing else. Returns true if there were any.
fn remove_checkouts(directory: &Path) -> Result<bool, String> {
    let paths = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let checkouts = Vec::from_iter(paths.filter(|path| path.join(CHECKOUT_MARKER).is_file()));
    for path in &checkouts {
        let removed = fs::remove_dir_all(path);
        removed.map_err(|error| format!("cannot remove {}: {error}", path.display()))?;
    }
    Ok(!checkouts.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_marked_checkouts_are_removed() {
        let cache = tempfile::tempdir().unwrap();
        let [checkout, other] = ["checkout", "other"].map(|name| cache.path().join(name));
        fs::create_dir(&checkout).unwrap();
        fs::create_dir(&other).unwrap();
        fs::write(checkout.join(CHECKOUT_MARKER), "").unwrap();

        assert_eq!(remove_checkouts(cache.path()), Ok(true));
        assert!(!checkout.exists() && other.exists());
    }
}
