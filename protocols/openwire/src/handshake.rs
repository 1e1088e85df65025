// SPDX-License-Identifier: Apache-2.0
//! The handshake: the negotiation of the wire format, `BrokerInfo`, and the login.

use std::time::Duration;

use hind_model::protocol::Login;
use hind_model::security::user::Credentials;

use crate::codec::{
    BrokerId, BrokerInfo, ConnectionInfo, Encoder, Malformed, Preferences, WireFormat,
    WireFormatInfo,
};
use crate::context::Context;
use crate::inactivity::InactivityMonitor;
use crate::options::Options;
use crate::ticket::LOGIN;

/// A smaller marshalling cache is declined: the Java client keeps 100 entries free, and loops for ever if it has fewer.
const CACHE_ENTRIES_MIN: i32 = 128;

/// Answers the client's `WireFormatInfo`, and switches the encoder to the negotiated format.
pub(crate) fn negotiate(
    info: &WireFormatInfo,
    cx: &mut Context<'_>,
) -> Result<Option<InactivityMonitor>, Malformed> {
    let (mut own, peer) = (preferences(cx.options), Preferences::from_info(info)?);
    own.cache = !(1..CACHE_ENTRIES_MIN).contains(&peer.cache_size);
    cx.send(&own.to_info());
    *cx.encoder = Encoder::new(own.negotiate(&peer));
    cx.send(&BrokerInfo {
        broker_id: Some(BrokerId {
            value: cx.options.broker_id.clone(),
        }),
        broker_url: Some(cx.options.broker_url.clone()),
        broker_name: Some(cx.options.name().clone()),
        ..BrokerInfo::default()
    });
    Ok(InactivityMonitor::negotiate(&own, &peer, cx.now))
}

/// Every encoding option is offered, so the client's choice decides.
fn preferences(options: &Options) -> Preferences {
    let millis = |duration: Duration| i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
    Preferences {
        version: WireFormat::NEWEST_VERSION.into(),
        tight: true,
        cache: true,
        cache_size: 1024,
        size_prefix_disabled: true,
        stack_traces: true,
        tcp_no_delay: true,
        // A client that expects keep-alives and gets none would close an idle connection.
        max_inactivity_ms: match options.use_keep_alive {
            true => millis(options.inactivity_max),
            false => 0,
        },
        max_inactivity_initial_delay_ms: millis(options.inactivity_initial_delay),
        max_frame_size: Some(i64::MAX),
        provider_name: Some("Hind".into()),
        provider_version: Some(env!("CARGO_PKG_VERSION").into()),
        platform_details: None,
    }
}

/// The login that a `ConnectionInfo` asks for.
pub(crate) fn login(info: &ConnectionInfo) -> Login {
    Login {
        credentials: Credentials {
            user: info.user_name.as_deref().map(str::to_owned),
            password: info.password.0.as_deref().map(str::to_owned),
        },
        exchanged: None,
        takes_over: None,
        ticket: LOGIN,
    }
}
