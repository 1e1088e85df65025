// SPDX-License-Identifier: Apache-2.0
//! The wildcards in the names of destinations and in the rules for virtual topics.

use hind_model::address::name::WildcardSyntax;

/// The wildcard syntax of OpenWire clients.
pub(crate) const WILDCARDS: WildcardSyntax = WildcardSyntax {
    delimiter: '.',
    any_words: '>',
    single_word: '*',
    routing_enabled: true,
};
