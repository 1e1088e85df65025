// SPDX-License-Identifier: Apache-2.0
//! The paths of version 0.1.0 name the types that have moved to `hind_model`.

use std::any::TypeId;

/// Asserts that each old path and its new one name the same type.
macro_rules! same {
    ($($old:ty = $new:ty),+ $(,)?) => {
        $(assert_eq!(TypeId::of::<$old>(), TypeId::of::<$new>(), stringify!($old));)+
    };
}

#[test]
fn each_moved_module_and_type_keeps_its_old_path() {
    use hind_engine as old;
    use hind_model as new;
    same!(
        old::command::Command = new::command::Command,
        old::event::Event = new::event::Event,
        old::id::MessageId = new::id::MessageId,
        old::message::Message = new::message::Message,
        old::protocol::Segments = new::protocol::Segments,
        old::random::Random = new::random::Random,
        old::security::user::Identity = new::security::user::Identity,
        old::selector::Selector = new::selector::Selector,
        old::time::Now = new::time::Now,
        old::topology::Topology = new::topology::Topology,
        old::address::name::WildcardSyntax = new::address::name::WildcardSyntax,
        old::address::routing_type::RoutingType = new::address::routing_type::RoutingType,
        old::address::settings::AddressSettings = new::address::settings::AddressSettings,
        old::client_session::ClientSubscription = new::client_session::ClientSubscription,
        old::client_session::SessionExpiry = new::client_session::SessionExpiry,
        old::client_session::Will = new::client_session::Will,
        old::queue::QueueOptions = new::address::queue_options::QueueOptions,
        old::queue::QueueOptionsOverrides = new::address::queue_options::QueueOptionsOverrides,
        old::queue::options::QueueOptions = new::address::queue_options::QueueOptions,
        old::terminus::End = new::terminus::End,
        old::terminus::Expiry = new::terminus::Expiry,
        old::terminus::ExpiryPolicy = new::terminus::ExpiryPolicy,
        old::terminus::Resumed = new::terminus::Resumed,
        old::terminus::Tag = new::terminus::Tag,
        old::terminus::Tags = new::terminus::Tags,
        old::terminus::TerminusAttach = new::terminus::TerminusAttach,
        old::terminus::TerminusCommand = new::terminus::TerminusCommand,
        old::transaction::xa::XaError = new::xa::XaError,
        old::transaction::xa::Xid = new::id::Xid,
        old::client_session::ClientSession = old::mqtt_state::ClientSession,
        old::retained::Retained = old::mqtt_state::retained::Retained,
        old::storage::record::Record = old::journal::record::Record,
    );
}

#[test]
fn each_renamed_type_of_merging_and_storage_keeps_its_old_name() {
    use hind_engine::{merge, storage};
    same!(
        merge::Giving = merge::MergeSource,
        merge::Step = merge::MergeAction,
        merge::Taking = merge::MergeTarget,
        merge::Taken = merge::MergeCounts,
        storage::Foreign = storage::StreamError,
        storage::Stretch = storage::ReceivedUnits,
    );
}
