// SPDX-License-Identifier: Apache-2.0
//! The `hind` program from outside: commands in folders of their own.

mod broker_properties;
mod built_from;
mod client_commands;
mod commands;
mod configuration;
mod create;
mod golden;
mod large_messages;
mod mqtt;
mod own_broker;
mod ports;
mod production;
mod profile;
mod program;
mod properties;
mod reconnecting;
mod recorded_broker;
mod run;
mod time_limit;
mod upgrade;
mod users;
mod why;
