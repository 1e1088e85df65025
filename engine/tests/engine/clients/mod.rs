// SPDX-License-Identifier: Apache-2.0
//! Connections, sessions, permissions and limits of users.

pub(crate) mod access;
mod audit;
mod openwire;
pub(crate) mod required_roles;
mod resource_limits;
mod session_control;
mod temporary_watch;
