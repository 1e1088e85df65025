// SPDX-License-Identifier: Apache-2.0
//! Tests of the whole broker and of its codecs against independent ones, in one binary.

mod amqp_codec;
mod crash;
mod forwarding;
mod golden;
mod simulation;
mod stomp;
mod stomp_frames;
