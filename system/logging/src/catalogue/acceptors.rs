// SPDX-License-Identifier: Apache-2.0
//! Log messages about acceptors, their connections, and connectors.

subject! {
    "Acceptors and connectors";

    STARTED = AMQ221020, Info,
        meaning: "An acceptor listens at this address for these protocols.";
    START_FAILED = AMQ224104, Error, ends: With[AcceptorDown],
        meaning: "An acceptor cannot listen at its address. If that happens while the broker starts, the broker stops. \
            A broker of a pair needs the address only when it becomes active, and then retries for 10 s.",
        action: "Stop the process that uses the port, or correct the acceptor's host and port.";
    CONNECTION_FAILED = AMQ222067, Warn, ends: Event,
        meaning: "A client was refused or violated its protocol, and its connection was closed.",
        action: "Correct the client, according to the reason in the line.";
    CONNECTION_LIMIT = AMQ222206, Warn, ends: With[ConnectionLimit],
        meaning: "An acceptor has reached `connectionsAllowed`, and refuses further connections.",
        action: "Look for clients that leak connections, or raise the limit.";
    HANDSHAKE_TIMED_OUT = AMQ224088, Error, ends: Event,
        meaning: "A connection did not complete its protocol handshake within `handshake-timeout`, and was closed.",
        action: "Check the client's protocol and TLS settings. Health checks that leave a connection open also cause \
            this.";
    PROXY_VIOLATION = AMQ224152, Warn, ends: Event,
        meaning: "A connection lacked the PROXY header that the acceptor requires, or sent one that it does not expect, \
            and was closed.",
        action: "Make `proxyProtocolEnabled` agree with the proxy's configuration.";
    ACCEPT_FAILED = HIND2001, Error, ends: Silence,
        meaning: "The operating system refused to accept a connection, usually for lack of file descriptors or memory. \
            New clients wait while the broker retries.",
        action: "Raise the limit of open files, or free memory.";
    DESCRIPTORS_EXHAUSTED = HIND2002, Warn, ends: With[ConnectionLimit],
        meaning: "Clients hold all the file descriptors that they may use. New clients are refused; peers and voters are \
            not.",
        action: "Raise the hard limit of open files with `ulimit -n` or `LimitNOFILE`.";
    LOGIN_BUDGET_EXHAUSTED = HIND2003, Warn, ends: Event,
        meaning: "Connections that have not logged in have used up their shared memory budget, and one was closed.",
        action: "If it continues, restrict which hosts can reach the acceptor.";
    PROTOCOL_NOT_ENABLED = HIND2004, Warn, ends: Event,
        meaning: "A client used a protocol that is unknown or not enabled on the acceptor, and was disconnected.",
        action: "Check the client's port and TLS setting, or add the protocol to the acceptor's `protocols`.";
    PROTOCOL_NOT_IMPLEMENTED = HIND2005, Warn, ends: Event,
        meaning: "An embedding program enabled a protocol without a state machine, and a client of it was disconnected.",
        action: "Set `Served::machine`, or remove the protocol from the acceptor.";
    WEB_SOCKET_FAILED = HIND2006, Warn, ends: Event,
        meaning: "An HTTP request was no valid WebSocket handshake for this acceptor, and its connection was closed.",
        action: "Check the client's port and sub-protocol. An acceptor serves no other HTTP, except to Core clients with \
            `httpEnabled`.";
    CONNECTION_PANICKED = HIND2007, Error, ends: Event,
        meaning: "A bug ended one connection. Other clients are not affected.",
        action: "Report the panic message from the broker's standard error.";
    NOT_STARTED = HIND2008, Warn, ends: Event,
        meaning: "An acceptor is not started, for the reason in the line. This occurs in a program that embeds the broker \
            and has not opened its key stores.",
        action: "Correct the cause and restart the broker.";
    NAME_LOOKUP = HIND2009, Warn, ends: Event,
        meaning: "The host name of a peer or arbiter does not resolve, or resolves slowly. Its last known addresses are \
            used, if there are any.",
        action: "Check the name and the name servers.";
    ATTEMPTS_EXCEEDED = HIND2010, Warn, ends: With[ConnectionsRefused],
        meaning: "A client's IP address has connected more often than the acceptor's `connectionAttemptsPerMinute` allows, \
            and was disconnected.",
        action: "Let the client keep its connection or retry less often, or raise the limit.";
    DISPLACED = HIND2011, Warn, ends: Event,
        meaning: "At `connectionsAllowed` or the limit of open files, a connection that had not logged in was closed to make \
            room for a new one.",
        action: "Look for clients that leave connections unused, or raise the limit.";
    IPV6_PORT_IN_USE = HIND2020, Warn, ends: Event,
        meaning: "Another program listens on the same port for IPv6, so a listener on `0.0.0.0` takes only IPv4 clients.",
        action: "Stop that program and restart the broker, or choose another port.";
}
