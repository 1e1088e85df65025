// SPDX-License-Identifier: Apache-2.0
//! Follows the certificates of the acceptors and the web server, for the log, the metrics and `hind why`.

use hind_ha::input::Input;
use hind_logging::catalogue::security;
use hind_model::security::certificate::{ServerCertificate, Validity};

use super::Supervisor;

/// The certificates at the last report.
pub(super) type Reported = Vec<(ServerCertificate, Validity)>;

impl Supervisor {
    /// Reports the certificates if they have changed, and warns once when one nears or passes its end.
    pub(super) fn report_certificates(&mut self) {
        let mut all = self.acceptors.certificates();
        all.extend(
            self.options
                .web_server
                .iter()
                .flat_map(|it| it.certificates()),
        );
        let wall = self.context.clock.now().wall;
        let current = Vec::from_iter(all.iter().map(|it| (it.clone(), it.validity(wall))));
        let before = &self.reported_certificates;
        if current == *before {
            return;
        }
        for (certificate, validity) in current.iter().filter(|it| !before.contains(it)) {
            let text = format!("{} Renew it.", certificate.describe(*validity));
            match validity {
                Validity::Expiring => security::CERTIFICATE_EXPIRING.log(text),
                // One that was loaded after its end has been logged then.
                Validity::Expired if before.iter().any(|it| it.0 == *certificate) => {
                    security::CERTIFICATE_NOT_VALID.log(text)
                }
                Validity::Expired | Validity::NotYet | Validity::Valid => {}
            }
        }
        self.reported_certificates = current;
        self.monitor.certificates.lock().clone_from(&all);
        self.context.turn.submit(Input::Certificates(all));
    }
}
