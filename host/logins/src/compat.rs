// SPDX-License-Identifier: Apache-2.0
//! Deprecated names, so that programs written for version 0.1.0 still compile. The workspace itself uses the new ones.

pub(crate) mod login_modules {
    #[deprecated(note = "use cluster_credentials")]
    pub use crate::login_modules::cluster_credentials as member;
    #[deprecated(note = "use with_cluster_user")]
    pub use crate::login_modules::with_cluster_user as with_members;
}
