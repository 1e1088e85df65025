// SPDX-License-Identifier: Apache-2.0
//! The steps of an import at the start of a broker.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use hind_config::Settings;
use hind_disk::data_directory;
use hind_disk::foreign::named;
use hind_disk::import_marker::{Fingerprint, Marker, Stage};
use hind_disk::lock_file::LockFile;
use hind_disk::store_lock::IMPORTED_STORE;
use hind_engine::journal::Manifest;
use hind_ha::identity::{BrokerId, NodeId, NodeState};
use hind_logging::catalogue::import;
use hind_startup::network::until_stop_marker;
use hind_startup::options::{BrokerOptions, Directories};
use hind_startup::{assembly, pairing};
use hind_system::entropy;
use hind_system::restarts;
use hind_system::signals::Signals;
use tokio::runtime;
use tokio_util::sync::CancellationToken;

use super::claim::Traces;
use super::output::{self, Output};
use super::plan::Pending;
use super::space::{Sizes, Space};
use super::writer::Pass;
use super::{Decision, Host, ImportOptions, ProgressBar, rendezvous, report, running};

/// Imports Artemis's data if that is still to do; call it before `Broker::start`. A broker of
/// a pair may wait for its peer. Returns `false` if a signal or marker file asks the broker to exit first.
///
/// # Errors
/// The broker must not start; the text says why, and what to do. Artemis's files are unchanged in any case.
pub fn before_start(
    settings: &Settings,
    options: &BrokerOptions,
    choices: ImportOptions,
    mut host: Host<'_>,
) -> io::Result<bool> {
    let directories = &options.directories;
    match Pending::find(settings, directories, choices.importer) {
        Ok(Some(_)) => {}
        // The start then names Artemis's lock, and refuses its files once that is free.
        Err(_) if running::artemis(host.instance, directories).is_some() => return Ok(true),
        outcome => return outcome.map(|_| true),
    }
    // Signals are received on the runtime's thread while this one imports.
    let runtime = runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name("hind-import")
        .enable_all()
        .build()?;
    let stop = CancellationToken::new();
    let stopping = Arc::new(AtomicBool::new(false));
    runtime.block_on(async { watch_for_stop(options, stop.clone(), Arc::clone(&stopping)) })?;
    let preparing = stop.run_until_cancelled(prepare(settings, options, choices, host.instance));
    let Some(prepared) = runtime.block_on(preparing) else {
        return Ok(false);
    };
    let pass = Pass {
        settings,
        directories,
        choices,
        stopping: &stopping,
    };
    let outcome = match prepared? {
        None => Ok(()),
        Some(data) => match &data.decision {
            Decision::Import(reason) => import(&pass, &data, reason, &mut host),
            Decision::Replicate(node, reason) => leave_aside(&pass, &data, *node, reason),
        },
    };
    (host.bar)(None);
    // From here on, a request to stop is left for the broker.
    drop(runtime);
    if !stopping.load(Ordering::Relaxed) {
        return outcome.map(|()| true);
    }
    if outcome.is_err() {
        import::INTERRUPTED.log("The import was stopped. The next start begins it again.");
    }
    Ok(false)
}

/// Sets both `stop` and `stopping` at a signal or a marker file.
fn watch_for_stop(
    options: &BrokerOptions,
    stop: CancellationToken,
    stopping: Arc<AtomicBool>,
) -> io::Result<()> {
    let mut signals = options.signals.then(Signals::new).transpose()?;
    if let Some(directory) = &options.marker_directory {
        restarts::discard_stale_marker(directory);
    }
    let options = options.clone();
    tokio::spawn(async move {
        tokio::select! {
            () = Signals::next(&mut signals) => {}
            () = until_stop_marker(&options) => {}
        }
        stopping.store(true, Ordering::Relaxed);
        stop.cancel();
    });
    Ok(())
}

/// Artemis's data, locked and with a decision.
struct Prepared {
    _locks: Vec<LockFile>,
    files: Fingerprint,
    node: Option<NodeId>,
    decision: Decision,
}

/// Locks the data, and decides what to do with it. `None` if another process has imported it meanwhile.
async fn prepare(
    settings: &Settings,
    options: &BrokerOptions,
    choices: ImportOptions,
    instance: &Path,
) -> io::Result<Option<Prepared>> {
    const PAUSE: Duration = Duration::from_millis(100);
    let directories = &options.directories;
    let began = Instant::now();
    let mut is_logged = false;
    let (claim, locks) = loop {
        // The kernel takes a moment to end a large process that was killed.
        let is_patient = began.elapsed() < options.lock_patience;
        let obstacle = match running::artemis(instance, directories) {
            Some(sign) if is_patient => sign,
            Some(sign) => {
                return Err(io::Error::other(format!(
                    "Artemis is running: {sign}. Stop it first"
                )));
            }
            // In this order, because SMB does not let a locked `server.lock` be read.
            None => match Traces::read(directories).and_then(|it| Ok((it, lock(directories)?))) {
                Ok(locked) => break locked,
                Err(error)
                    if error.kind() == io::ErrorKind::PermissionDenied
                        && options.store.is_some() =>
                {
                    error.to_string()
                }
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                Err(error) if is_patient || options.store.is_some() => error.to_string(),
                Err(error) => return Err(error),
            },
        };
        if Pending::find(settings, directories, choices.importer)?.is_none() {
            return Ok(None);
        }
        if !std::mem::replace(&mut is_logged, true) {
            import::AWAITING_LOCK.log(format!("Waiting to import Artemis's data: {obstacle}"));
        }
        tokio::time::sleep(PAUSE).await;
    };
    let Some(pending) = Pending::find(settings, directories, choices.importer)? else {
        return Ok(None);
    };
    let node = claim.node;
    let decision = match pending.decide(settings, choices.importer, node)? {
        Some(decision) => decision,
        None => {
            let pair = pairing::pair_settings(settings).expect("only a pair has a peer to ask");
            rendezvous::ask_peer(settings, options, &pair, claim).await?
        }
    };
    Ok(Some(Prepared {
        _locks: locks,
        files: pending.files,
        node,
        decision,
    }))
}

/// Keeps Artemis and other brokers of Hind out, as a running broker does.
fn lock(directories: &Directories) -> io::Result<Vec<LockFile>> {
    data_directory::create(&directories.journal).map_err(named("create", &directories.journal))?;
    let mut locks = vec![LockFile::lock_journal(&directories.journal)?];
    let place = |path: &Path| path.canonicalize().ok();
    if let Some(other) = &directories.lock
        && other.is_dir()
        && place(other) != place(&directories.journal)
    {
        locks.push(LockFile::lock_journal(other)?);
    }
    Ok(locks)
}

fn import(pass: &Pass<'_>, data: &Prepared, reason: &str, host: &mut Host<'_>) -> io::Result<()> {
    let (bar, store_users) = (&mut *host.bar, host.store_users);
    let began = Instant::now();
    let directories = pass.directories;
    let node = data.node.map_or_else(|| entropy::bytes().map(NodeId), Ok)?;
    import::STARTING.log(format!(
        "Importing the data of Apache ActiveMQ Artemis, node {node}, from {}. {reason}",
        directories.journal.display()
    ));
    if data.node.is_none() {
        import::NOT_IMPORTED.log(
            "Artemis's server.lock is missing or has no node id, so this broker has a new one.",
        );
    }
    let marker = begin(directories, data.files.clone())?;
    if pairing::store(pass.settings).is_some() {
        let locks = directories.lock.as_ref().unwrap_or(&directories.journal);
        let path = locks.join(IMPORTED_STORE);
        let created = data_directory::create(locks).and_then(|()| File::create(&path));
        let synced = created.and_then(|_| File::open(locks)?.sync_all());
        synced.map_err(named("create", &path))?;
    }
    let mut write = || {
        check_space(pass, bar)?;
        let output = Output::new(directories, assembly::journal(pass.settings))?;
        let (summary, _) = pass.run(node, Some(output), &mut report::progress("Importing", bar))?;
        if Fingerprint::take(directories)? != marker.files {
            return Err(io::Error::other(
                "Artemis's files have changed during the import. Stop Artemis first",
            ));
        }
        store_users(&summary.users)?;
        Ok(summary)
    };
    // The next attempt deletes what cannot be deleted now.
    let summary = write().inspect_err(|_| drop(output::discard(directories)))?;
    let stage = Stage::Imported;
    Marker { stage, ..marker }.write(&directories.journal)?;
    bar(None);
    if !summary.users.is_empty() && !assembly::is_alone(pass.settings) {
        import::NOT_IMPORTED.log(
            "The users of the basic security manager are not shared with the other broker of this pair. Copy \
             etc/basic-users.properties and etc/basic-roles.properties to it.",
        );
    }
    report::summary(&summary, began.elapsed());
    Ok(())
}

/// Declares Hind's files incomplete, and deletes those of an earlier attempt.
fn begin(directories: &Directories, files: Fingerprint) -> io::Result<Marker> {
    for directory in [&directories.paging, &directories.large_messages] {
        data_directory::create(directory).map_err(named("create", directory))?;
    }
    let marker = Marker {
        stage: Stage::Importing,
        files,
    };
    marker.write(&directories.journal)?;
    output::discard(directories)?;
    Ok(marker)
}

/// Reads the data an extra time, for its exact size, only if an estimate leaves doubt.
fn check_space(pass: &Pass<'_>, bar: &mut ProgressBar<'_>) -> io::Result<()> {
    let (settings, directories) = (pass.settings, pass.directories);
    let is_ample = |it: &Space| it.needed <= it.free && !it.blocks_producers;
    if Sizes::estimate(directories)?
        .on_disks(settings, directories)?
        .iter()
        .all(is_ample)
    {
        return Ok(());
    }
    let (_, sizes) = pass.run(NodeId::NONE, None, &mut report::progress("Measuring", bar))?;
    bar(None);
    for space in sizes.on_disks(settings, directories)? {
        if let Some(shortage) = space.shortage() {
            return Err(io::Error::other(shortage));
        }
        if space.blocks_producers {
            import::DISK_FULL_AFTERWARDS.log(format!(
                "After the import only {} MiB are free on the file system of {}, so max-disk-usage or min-disk-free blocks \
                 producers. Add space, or remove Artemis's files once you no longer need them.",
                (space.free - space.needed) >> 20,
                space.directory.display()
            ));
        }
    }
    Ok(())
}

/// Makes this broker an empty member of the node, which waits for its peer and never serves by itself.
fn leave_aside(pass: &Pass<'_>, data: &Prepared, node: NodeId, reason: &str) -> io::Result<()> {
    let directories = pass.directories;
    let state = NodeState {
        node_id: node,
        ..NodeState::first_standby(BrokerId(entropy::bytes()?))
    };
    let marker = Marker {
        stage: Stage::LeftAside,
        files: data.files.clone(),
    };
    // Without a fingerprint, the next start after a crash does not take this for the choice to import.
    begin(directories, Fingerprint::default())?;
    let output = Output::new(directories, assembly::journal(pass.settings))?;
    output.finish(Manifest::default(), state.encode(), &|| Ok(()))?;
    marker.write(&directories.journal)?;
    import::LEFT_ASIDE.log(format!(
        "{reason} This broker leaves its own Artemis data unchanged, does not import it, and replicates from the peer."
    ));
    Ok(())
}
