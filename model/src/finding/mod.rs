// SPDX-License-Identifier: Apache-2.0
//! Findings: what is wrong with a broker. The engine keeps the list, and the host contributes what only it knows. `hind why`, the
//! console, the health report and the metrics select from that list.

mod cause;

pub use cause::{Cause, Class};
