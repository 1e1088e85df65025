// SPDX-License-Identifier: Apache-2.0
//! Integration tests of the model, in one binary.

mod selector;
mod xpath;
