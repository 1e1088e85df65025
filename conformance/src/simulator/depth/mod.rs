// SPDX-License-Identifier: Apache-2.0
//! The runs that examine protocols in depth.

pub mod amqp;
pub mod check;
pub mod context;
pub mod core;
pub mod hints;
pub mod history;
pub mod limits;
pub mod model;
pub mod mqtt;
pub mod plan;
pub mod stomp;
pub mod world;
