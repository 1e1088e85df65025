// SPDX-License-Identifier: Apache-2.0
//! Log messages about the web server.

subject! {
    "Web server";

    STARTED = AMQ241001, Info,
        meaning: "The web server listens at these addresses. A single broker logs it when its acceptors are open, too.";
    JOLOKIA_AVAILABLE = AMQ241002, Info,
        meaning: "Jolokia answers at these addresses.";
    STARTING = AMQ241003, Info,
        meaning: "A management operation is starting the web server.";
    CONSOLE_AVAILABLE = AMQ241004, Info,
        meaning: "The console answers at these addresses.";
    STOPPING = AMQ241005, Info,
        meaning: "A management operation is stopping the web server.";
    STOPPED = AMQ241006, Info,
        meaning: "The web server has closed its ports.";
    BINDING_FAILED = HIND2201, Error, ends: Line[AMQ241001],
        meaning: "The web server cannot listen at an address, or cannot read its key stores. The broker serves its \
            clients, and tries the binding again every 5 seconds.",
        action: "Stop the process that uses the port, or correct `<web>` in `bootstrap.xml`.";
    CONNECTION_LIMIT = HIND2202, Warn, ends: Event,
        meaning: "The web server has reached its limit of connections. It closes the one that has waited longest for its \
            client, or refuses the new one if all have a request in progress.",
        action: "Look for a client that leaks connections, or restrict which hosts can reach the port.";
    REQUEST_LOG_FAILED = HIND2203, Warn, ends: Silence,
        meaning: "The request log cannot be written. Requests are served, but not logged.",
        action: "Check the permissions and free space of the directory in `<request-log>`.";
    ACCESS_CLOSED = HIND2204, Error, ends: Silence,
        meaning: "`management.xml` is missing, or it or `jolokia-access.xml` cannot be read. Jolokia and the console deny \
            every request. The broker serves its clients, metrics and health checks.",
        action: "Correct the file that the line names, and restart the broker.";
    LOGINS_THROTTLED = HIND2205, Warn, ends: Event,
        meaning: "A client of the console or Jolokia has sent too many wrong passwords. Its further attempts get status 429 \
            and are not checked, except for one every few seconds.",
        action: "Correct the password of the client that the line names, or block its address if it is guessing.";
}
