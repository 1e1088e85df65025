// SPDX-License-Identifier: Apache-2.0
//! Integration tests of the configuration readers, in one binary.

mod broker_connections;
mod broker_properties;
mod connection_routers;
mod damaged_small_files;
mod differential;
mod diverts;
mod edit;
mod federations;
mod forwarding;
mod history;
mod limits;
mod lock_coordinators;
mod mutations;
mod plugins;
mod recorded;
mod tolerated;
mod typed;
mod uris;
mod yaml;
