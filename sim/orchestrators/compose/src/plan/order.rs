//! Service start order: dependencies first, otherwise file order.

use std::sync::Arc;

use squall_host::Diagnostic;

use super::ServicePlan;

/// Returns the services in start order, or an error that lists a dependency cycle.
pub(super) fn start_order(
    services: &[Arc<ServicePlan>],
) -> Result<Vec<Arc<ServicePlan>>, Diagnostic> {
    let mut ordered = Vec::new();
    let mut path = Vec::new();
    for service in services {
        visit(service, services, &mut path, &mut ordered)?;
    }
    Ok(ordered)
}

fn visit(
    service: &Arc<ServicePlan>,
    services: &[Arc<ServicePlan>],
    path: &mut Vec<String>,
    ordered: &mut Vec<Arc<ServicePlan>>,
) -> Result<(), Diagnostic> {
    if ordered.iter().any(|done| done.name == service.name) {
        return Ok(());
    }
    path.push(service.name.clone());
    for dependency in &service.depends_on {
        let wanted = &dependency.value.service;
        if let Some(start) = path.iter().position(|name| name == wanted) {
            let cycle = [&path[start..], std::slice::from_ref(wanted)].concat();
            return Err(Diagnostic::at(
                dependency.origin.clone(),
                format!("dependency cycle: {}", cycle.join(" -> ")),
            )
            .help("remove one `depends_on` to break the cycle"));
        }
        if let Some(found) = services.iter().find(|s| s.name == *wanted) {
            visit(found, services, path, ordered)?;
        }
    }
    path.pop();
    ordered.push(service.clone());
    Ok(())
}
