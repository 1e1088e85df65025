// SPDX-License-Identifier: Apache-2.0
//! What keeps all clients from an acceptor or from the web server.

use hind_model::finding::Cause;
use hind_model::security::certificate::Validity;

use super::Scene;
use super::report::Report;

pub(super) fn check(of: Scene<'_>, report: &mut Report) {
    for certificate in &of.management.certificates {
        let validity = certificate.validity(of.wall.stamp());
        let (cause, remedy) = match validity {
            Validity::Valid => continue,
            Validity::NotYet => (
                Cause::CertificateNotYetValid,
                "Correct the host's clock, or replace the certificate",
            ),
            Validity::Expired => (Cause::CertificateExpired, "Renew the certificate"),
            Validity::Expiring => (Cause::CertificateExpiring, "Renew the certificate"),
        };
        let reload = match certificate.listener.contains("://") {
            true => of.shell.manage("broker", "restartEmbeddedWebServer", &[]),
            false => of
                .shell
                .manage(&format!("acceptor.{}", certificate.listener), "reload", &[]),
        };
        let remedy = match certificate.is_reloaded {
            true => format!("{remedy} in the key store, which the broker then reloads."),
            false => format!("{remedy} in the key store, and load it with `{reload}`."),
        };
        report.add(cause, certificate.describe(validity), remedy);
    }
    for name in of.management.stopped_acceptors.iter() {
        let start = of.shell.manage(&format!("acceptor.{name}"), "start", &[]);
        report.add(
            Cause::AcceptorDown,
            format!("The acceptor {name} is stopped and takes no clients."),
            start,
        );
    }
}

/// Whether some clients cannot connect at all.
pub(super) fn has_outage(of: Scene<'_>) -> bool {
    let mut states = of
        .management
        .certificates
        .iter()
        .map(|it| it.validity(of.wall.stamp()));
    !of.management.stopped_acceptors.is_empty()
        || states.any(|it| matches!(it, Validity::Expired | Validity::NotYet))
}
