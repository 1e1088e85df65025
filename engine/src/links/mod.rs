// SPDX-License-Identifier: Apache-2.0
//! The links to other brokers. Each is a consumer on one side and a producer on the other.
