// SPDX-License-Identifier: Apache-2.0
//! Log messages about the configuration files and their reload. The `hind` program logs them.

subject! {
    "Configuration and reload";

    CONFIGURATION_WARNING = HIND1101, Warn, ends: Event,
        meaning: "A setting is ignored, not supported, or applied differently than written. The line names its file \
            and position.",
        action: "Correct or remove the setting. `check config` lists the same warnings without starting the broker.";
    RELOAD_FAILED = AMQ224069, Error, ends: With[ReloadFailed],
        meaning: "`broker.xml` or a file of broker properties has changed, but is invalid. The previous configuration \
            stays in force.",
        action: "Correct the errors in the `HIND1102` lines that follow, before the next restart. The broker reloads \
            the file when it changes again.";
    INVALID_FILE = HIND1102, Error, ends: With[ReloadFailed],
        meaning: "A changed configuration file has an error at this position, so the file was not reloaded.",
        action: "Correct the error. The broker would not start with it.";
    RESTART_NEEDED = HIND1103, Warn, ends: Event,
        meaning: "These elements of `broker.xml` have changed, but cannot be reloaded. Their previous values stay in \
            force.",
        action: "Restart the broker to apply them.";
    LOG_RELOAD_FAILED = HIND1104, Error, ends: With[ReloadFailed],
        meaning: "`log4j2.properties` has changed, but its appenders cannot be opened. The previous log settings stay \
            in force.",
        action: "Check the appenders' `fileName` and the permissions of the directory, then save the file again.";
    #[doc(hidden)]
    DEFAULT_CREDENTIALS = HIND1105, Error, ends: With[ClusterCredentials],
        meaning: "The broker has a cluster connection, but only Artemis's default cluster credentials. It serves its own \
            clients, and exchanges no messages with other nodes.",
        action: "Set `cluster-user` and `cluster-password` on every node, or `accept-default-cluster-credentials` on this \
            one, and restart.";
    #[doc(hidden)]
    GUESTS_ADMITTED = HIND1106, Warn, ends: Event,
        meaning: "These acceptors are not on loopback, and admit clients without a login. Logged at every start.",
        action: "Remove `GuestLoginModule` from `login.config` and keep `security-enabled` on. If you want guests, \
            `check config --production` checks their permissions.";
    #[doc(hidden)]
    CHANGE_SAVED = HIND1113, Info,
        meaning: "Management has saved or dropped an address setting, a security setting, a divert, a bridge or a connector.",
        action: "To keep a saved change in `broker.xml`, print it with `hind config export`.";
    #[doc(hidden)]
    EDIT_HIDDEN = HIND1114, Warn, ends: Event,
        meaning: "An address setting or security setting that management has saved overrides the one with the same `match` in \
            the files. Logged when a reload changes the overridden setting, and when the broker becomes active.",
        action: "Compare them with `hind config diff`. Drop the saved match with `hind config drop`, or change it too.";
    #[doc(hidden)]
    USER_CHANGED = HIND1115, Info,
        meaning: "Management has changed the users file or the roles file.",
        action: "If a tool deploys these files, make the change there too.";
    #[doc(hidden)]
    USER_NOT_COPIED = HIND1116, Warn, ends: With[UsersDiffer],
        meaning: "Management has changed the users file or the roles file of one broker of a pair. The other broker reads \
            its own files.",
        action: "Make the same change with `hind user` in the other instance, unless both use the same files.";
}
