// SPDX-License-Identifier: Apache-2.0
//! The reason codes of each packet type, paired by name, so that each codec supplies its own numbers.

use hind_mqtt::codec::Reason;
use rumqttd::protocol::{
    ConnectReturnCode, DisconnectReasonCode, PubAckReason, PubCompReason, PubRecReason,
    PubRelReason, QoS, SubscribeReasonCode, UnsubAckReason,
};

/// A table of the reasons that both call the same, and then of those that they do not.
macro_rules! table {
    ($table:ident: $of:ident = $($same:ident)*; $($ours:ident = $theirs:ident)*) => {
        pub const $table: &[(Reason, $of)] = &[$((Reason::$same, $of::$same),)* $((Reason::$ours, $of::$theirs),)*];
    };
}

table!(PUBACK: PubAckReason = Success NoMatchingSubscribers UnspecifiedError ImplementationSpecificError NotAuthorized
    TopicNameInvalid PacketIdentifierInUse QuotaExceeded PayloadFormatInvalid;);
table!(PUBREC: PubRecReason = Success NoMatchingSubscribers UnspecifiedError ImplementationSpecificError NotAuthorized
    TopicNameInvalid PacketIdentifierInUse QuotaExceeded PayloadFormatInvalid;);
table!(PUBREL: PubRelReason = Success PacketIdentifierNotFound;);
table!(PUBCOMP: PubCompReason = Success PacketIdentifierNotFound;);
table!(UNSUBACK: UnsubAckReason = Success NoSubscriptionExisted UnspecifiedError ImplementationSpecificError NotAuthorized
    TopicFilterInvalid PacketIdentifierInUse;);
table!(SUBACK: SubscribeReasonCode = NotAuthorized TopicFilterInvalid QuotaExceeded SharedSubscriptionsNotSupported
    WildcardSubscriptionsNotSupported;
    Success = QoS0 GrantedQos1 = QoS1 GrantedQos2 = QoS2 UnspecifiedError = Unspecified PacketIdentifierInUse = PkidInUse
    ImplementationSpecificError = ImplementationSpecific SubscriptionIdentifiersNotSupported = SubscriptionIdNotSupported);
table!(CONNACK: ConnectReturnCode = Success UnspecifiedError MalformedPacket ProtocolError ImplementationSpecificError
    UnsupportedProtocolVersion ClientIdentifierNotValid NotAuthorized ServerUnavailable ServerBusy Banned
    BadAuthenticationMethod TopicNameInvalid PacketTooLarge QuotaExceeded PayloadFormatInvalid RetainNotSupported
    UseAnotherServer ServerMoved ConnectionRateExceeded;
    BadUserNameOrPassword = BadUserNamePassword QosNotSupported = QoSNotSupported);
table!(CONNACK_V3: ConnectReturnCode = Success ClientIdentifierNotValid NotAuthorized;
    UnsupportedProtocolVersion = RefusedProtocolVersion ServerUnavailable = ServiceUnavailable ServerBusy = ServiceUnavailable
    BadUserNameOrPassword = BadUserNamePassword);
table!(CLIENT_DISCONNECT: DisconnectReasonCode = UnspecifiedError MalformedPacket ProtocolError ImplementationSpecificError
    TopicNameInvalid ReceiveMaximumExceeded TopicAliasInvalid PacketTooLarge MessageRateTooHigh QuotaExceeded
    AdministrativeAction PayloadFormatInvalid;
    Success = NormalDisconnection DisconnectWithWill = DisconnectWithWillMessage);
table!(SERVER_DISCONNECT: DisconnectReasonCode = UnspecifiedError MalformedPacket ProtocolError ImplementationSpecificError
    NotAuthorized ServerBusy ServerShuttingDown KeepAliveTimeout SessionTakenOver TopicFilterInvalid TopicNameInvalid
    ReceiveMaximumExceeded TopicAliasInvalid PacketTooLarge MessageRateTooHigh QuotaExceeded AdministrativeAction
    PayloadFormatInvalid RetainNotSupported UseAnotherServer ServerMoved ConnectionRateExceeded MaximumConnectTime
    SubscriptionIdentifiersNotSupported WildcardSubscriptionsNotSupported;
    Success = NormalDisconnection QosNotSupported = QoSNotSupported
    SharedSubscriptionsNotSupported = SharedSubscriptionNotSupported);

pub const SUBACK_V3: &[(Reason, SubscribeReasonCode)] = &[
    (
        Reason::Success,
        SubscribeReasonCode::Success(QoS::AtMostOnce),
    ),
    (
        Reason::GrantedQos1,
        SubscribeReasonCode::Success(QoS::AtLeastOnce),
    ),
    (
        Reason::GrantedQos2,
        SubscribeReasonCode::Success(QoS::ExactlyOnce),
    ),
    (Reason::NotAuthorized, SubscribeReasonCode::Failure),
    (Reason::QuotaExceeded, SubscribeReasonCode::Failure),
];

/// rumqttd's name for one of Hind's values.
pub fn theirs<O: PartialEq, T: Copy>(table: &[(O, T)], ours: &O) -> T {
    let found = table.iter().find(|(it, _)| it == ours);
    found.expect("the packet may have this value").1
}
