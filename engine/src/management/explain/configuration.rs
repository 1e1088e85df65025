// SPDX-License-Identifier: Apache-2.0
//! The configuration drift that needs attention. A viewer may read these findings, so they quote no file and name no user.

use hind_model::finding::Cause;

use super::Scene;
use super::report::Report;
use super::wording::{counted, excerpt};
use crate::management::drift::{SharedFiles, differing};

pub(super) fn check_broker(of: Scene<'_>, report: &mut Report) {
    let drift = &of.management.drift;
    for (kind, name) in drift.hiding_matches(of.store.state()) {
        let text = format!(
            "An edit of broker.xml has no effect on the {kind} {}, which was saved at run time and wins.",
            excerpt(name)
        );
        let remedy = "Compare them with `hind config diff`. Then drop the saved match with `hind config drop`, or save it again.";
        report.add(Cause::EditHidden, text, remedy);
    }
    let Some(own) = &drift.files else {
        return;
    };
    check_errors("This broker", &own.shared, report);
    for peer in &drift.peers {
        let (Some(theirs), address) = (&peer.files, excerpt(&peer.address)) else {
            continue;
        };
        check_errors(&format!("The backup {address}"), theirs, report);
        if let Some((here, there)) = own.shared.users.as_ref().zip(theirs.users.as_ref())
            && here != there
        {
            let users = counted(differing(here, there).count(), "user");
            let text = format!(
                "This broker and the backup {address} differ in {users}. After a failover, the backup's users and roles apply."
            );
            report.add(Cause::UsersDiffer, text, "List them with `hind config diff`, and run `hind user` in the instance that is wrong.");
        }
    }
}

fn check_errors(broker: &str, files: &SharedFiles, report: &mut Report) {
    if let Some(first) = files.errors.first() {
        let text = format!(
            "{broker} cannot reload its configuration, because of an error at {}. The previous configuration stays in force, \
             and the error can prevent the next start.",
            first.position
        );
        report.add(
            Cause::ReloadFailed,
            text,
            "Correct the errors that `hind config diff` lists.",
        );
    }
}
