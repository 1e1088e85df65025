// SPDX-License-Identifier: Apache-2.0
//! A node driven by hand, and the verbs of the scenarios. The disk is a vector of batches that the test completes when
//! it likes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use hind_engine::journal::Content;
use hind_engine::journal::request::{Batch, Completion, Request, Segment};
use hind_engine::notice::Notice;
use hind_engine::queue::Counters;
use hind_ha::arbiter::Asked;
use hind_ha::effect::{Effects, HostCommand};
use hind_ha::input::Input;
use hind_ha::pair::{HaEvent, PairOptions};
use hind_ha::peer::PeerRequest;
use hind_ha::shared_store::StoreRequest;
use hind_ha::{ClusteredSettings, Node, Seed, Settings};
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::{Answer, Event};
use hind_model::id::*;
use hind_model::message::properties::{PropertiesBuilder, Value};
use hind_model::message::{Body, Kind, Message};
use hind_model::security::user::Identity;
use hind_model::site::SiteSettings;
use hind_model::time::{Instant, Now};
use hind_model::topology::Topology;

use crate::harness::large_files::{LargeFiles, part, patch};

/// A node, what its disk holds, and what its clients have been told.
pub(crate) struct Broker {
    pub(crate) node: Node,
    pub(crate) settings: ClusteredSettings,
    pub(crate) options: PairOptions,
    /// Its connections to other sites, from the next start on.
    pub(crate) sites: Arc<SiteSettings>,
    /// The seed of its first run.
    seed: Seed,
    pub(crate) now: Now,
    pub(crate) files: BTreeMap<Segment, Vec<u8>>,
    pub(crate) state: Option<Bytes>,
    pub(crate) manifest: Option<Vec<u8>>,
    /// How often it has started again.
    runs: u128,
    /// Page files.
    pub(crate) pages: BTreeMap<PageId, Vec<u8>>,
    /// Pages that this process has put on the disk for good.
    pub(super) sealed: BTreeSet<PageId>,
    /// What the disk has done about pages and keeps for [`Broker::answer_pages`]; `None`: it answers at once.
    pub(crate) page_answers: Option<Vec<Input>>,
    /// Pages of which something was read, in order.
    pub(crate) reads: Vec<PageId>,
    pub(crate) bytes_read: usize,
    /// How many reads of pages fail from now on.
    pub(crate) failing_reads: u32,
    /// Pages whose files were set aside.
    pub(crate) aside: Vec<PageId>,
    /// Folders with ends of the log.
    pub(crate) tails: Vec<String>,
    /// Asked of the disk and not begun.
    requests: VecDeque<Request>,
    /// The disk is at work on them.
    is_busy: bool,
    pub(crate) waiting: Vec<Batch>,
    pub(crate) hold_disk: bool,
    /// The next write of `node.state` is not answered.
    pub(crate) hold_state: bool,
    /// Whether the invariants are checked after every step, which takes time in proportion to what there is.
    pub(crate) is_checked: bool,
    pub(crate) large: LargeFiles,
    pub(crate) events: Vec<(ConnectionId, Event)>,
    pub(crate) host_commands: Vec<HostCommand>,
    pub(crate) notices: Vec<Notice>,
    /// What it wants of other brokers, and what an operator is told of its pair.
    pub(crate) peers: Vec<PeerRequest>,
    pub(crate) arbiter: Vec<Asked>,
    pub(crate) ha_events: Vec<HaEvent>,
    /// What it wants done about the lock of its store.
    pub(crate) store: Vec<StoreRequest>,
    /// The latest topology for clients.
    pub(crate) topology: Option<Topology>,
    pub(crate) tickets: u64,
}

pub(crate) const SESSION: SessionId = SessionId(1);

impl Broker {
    pub(crate) fn start(settings: impl Into<ClusteredSettings>) -> Self {
        let broker = Self::come_up(settings);
        assert_eq!(broker.host_commands, [HostCommand::Open]);
        broker
    }

    /// Starts, whatever comes of it.
    pub(crate) fn come_up(settings: impl Into<ClusteredSettings>) -> Self {
        Self::come_up_as(0, settings, PairOptions::default())
    }

    /// The same for one of several brokers with equal settings.
    pub(crate) fn come_up_as(
        number: u8,
        settings: impl Into<ClusteredSettings>,
        options: PairOptions,
    ) -> Self {
        let settings = settings.into();
        let seed = Seed(seed(&settings).0 | u128::from(number) << 120);
        let mut broker = Self {
            node: Node::clustered(settings.clone(), seed).with_pair_options(options),
            settings,
            options,
            sites: Arc::default(),
            seed,
            now: Now {
                monotonic: Instant::from_nanos(1),
                wall: 1_000_000,
            },
            files: BTreeMap::new(),
            state: None,
            manifest: None,
            runs: 0,
            pages: BTreeMap::new(),
            aside: Vec::new(),
            tails: Vec::new(),
            sealed: BTreeSet::new(),
            page_answers: None,
            reads: Vec::new(),
            bytes_read: 0,
            failing_reads: 0,
            requests: VecDeque::new(),
            is_busy: false,
            waiting: Vec::new(),
            hold_disk: false,
            hold_state: false,
            is_checked: true,
            large: LargeFiles::default(),
            events: Vec::new(),
            host_commands: Vec::new(),
            notices: Vec::new(),
            peers: Vec::new(),
            arbiter: Vec::new(),
            ha_events: Vec::new(),
            store: Vec::new(),
            topology: None,
            tickets: 0,
        };
        broker.input(Input::Start);
        broker
    }

    pub(crate) fn with(address_settings: &[(&str, AddressSettingsOverrides)]) -> Self {
        let mut settings = Settings::default();
        for (pattern, overrides) in address_settings {
            let _ = settings
                .engine
                .address_settings
                .insert(pattern, overrides.clone());
        }
        Self::start(settings)
    }

    /// The process dies: what the disk has been told and not answered is lost.
    pub(crate) fn crash_and_restart(&mut self) {
        self.crash_and_come_up();
        assert_eq!(self.host_commands, [HostCommand::Open]);
    }

    /// The same, whatever comes of it.
    pub(crate) fn crash_and_come_up(&mut self) {
        self.peers.clear();
        self.arbiter.clear();
        self.ha_events.clear();
        self.store.clear();
        self.runs += 1;
        let seed = Seed(self.seed.0 + (self.runs << 65) + 1);
        let node = Node::clustered(self.settings.clone(), seed).with_pair_options(self.options);
        self.node = node.with_sites(Arc::clone(&self.sites));
        self.waiting.clear();
        self.events.clear();
        self.host_commands.clear();
        self.large.forget_waiting();
        for file in std::mem::take(&mut self.large.staged) {
            self.remove_file(file);
        }
        self.sealed.clear();
        self.notices.clear();
        self.hold_disk = false;
        self.input(Input::Start);
    }

    pub(crate) fn input(&mut self, input: Input) {
        self.turn(vec![input]);
    }

    /// Submits more commands than one turn handles, and runs turns until none waits.
    pub(crate) fn ask_all(&mut self, client: u64, commands: Vec<Command>) {
        self.input(Input::Client(ConnectionId(client), commands));
        while self.node.engine().deferred_bytes() > 0 {
            self.input(Input::Time);
        }
    }

    /// The disk says in one turn what it has done about pages.
    pub(crate) fn answer_pages(&mut self) {
        let answers = self.page_answers.as_mut().map(std::mem::take);
        self.turn(answers.unwrap_or_default());
    }

    pub(crate) fn turn(&mut self, inputs: Vec<Input>) {
        let mut effects = Effects::default();
        self.node.handle_all(self.now, inputs, &mut effects);
        self.carry_out(effects);
    }

    pub(crate) fn carry_out(&mut self, mut effects: Effects) {
        self.events.append(&mut effects.events);
        self.host_commands.append(&mut effects.doors);
        self.notices.append(&mut effects.notices);
        self.peers.append(&mut effects.peers);
        self.arbiter.append(&mut effects.arbiter);
        self.ha_events.append(&mut effects.turnings);
        self.store.append(&mut effects.store);
        self.topology = effects.topology.or(self.topology.take());
        if self.is_checked {
            self.node.engine().state().check();
            self.node.engine().check_dispatch();
        }
        self.requests.extend(effects.disk);
        if std::mem::replace(&mut self.is_busy, true) {
            return;
        }
        while let Some(request) = self.requests.pop_front() {
            self.execute(request);
        }
        self.is_busy = false;
    }

    pub(crate) fn execute(&mut self, request: Request) {
        let completion = match request {
            Request::Batch(batch) => {
                self.waiting.push(batch);
                if !self.hold_disk {
                    self.complete_disk();
                }
                return;
            }
            Request::Large(request) => {
                self.large.ask(request);
                self.complete_large();
                return;
            }
            Request::File(request) => match self.common(request) {
                Some(completion) => completion,
                None => return,
            },
            Request::Release(segment) => {
                self.files.remove(&segment);
                return;
            }
            Request::WriteState(state) => {
                self.state = Some(state);
                if std::mem::take(&mut self.hold_state) {
                    return;
                }
                Completion::StateWritten
            }
            Request::ReadState => Completion::State(self.state.clone()),
            Request::WriteManifest(bytes) => {
                return patch(self.manifest.get_or_insert_default(), 0, &bytes);
            }
            Request::ReadManifest => Completion::Manifest(self.manifest.clone().map(Bytes::from)),
            Request::ReadPart {
                segment,
                offset,
                length,
            } => {
                let file = self.files.get(&segment).ok_or("no such file".to_owned());
                Completion::Part(segment, file.map(|file| part(file, offset, length)))
            }
            Request::ListSegments => Completion::Segments(self.files.keys().copied().collect()),
            Request::ReadSegment(segment) => {
                let bytes = Bytes::from(self.files.get(&segment).cloned().unwrap_or_default());
                Completion::Segment(segment, Content::of(segment, bytes))
            }
            Request::SyncAll => Completion::Synced,
            Request::SetAside { directory, .. } | Request::SetAsideAll { directory } => {
                let last = self.tails.last();
                let number = last.and_then(|name| name.rsplit('.').next()?.parse().ok());
                let name = format!("{directory}.{}", number.unwrap_or(0) + 1);
                self.tails.push(name.clone());
                Completion::SetAside(name)
            }
            Request::CopyAside(_) => {
                let name = format!("oldreplica.{}", self.tails.len() + 1);
                self.tails.push(name.clone());
                Completion::CopiedAside(Ok(name))
            }
            Request::DropAside(name) => {
                self.tails.retain(|it| *it != name);
                Completion::Dropped
            }
            Request::Cut { segment, offset } => {
                self.files.retain(|other, _| *other <= segment);
                match offset {
                    0 => drop(self.files.remove(&segment)),
                    _ => self
                        .files
                        .entry(segment)
                        .or_default()
                        .truncate(offset as usize),
                }
                Completion::Cut
            }
            Request::Page(request) => match self.page(request) {
                Some(completion) => Completion::Page(completion),
                None => return,
            },
        };
        if let (Completion::Page(_), Some(answers)) = (&completion, &mut self.page_answers) {
            answers.push(Input::Disk(completion));
            return;
        }
        self.input(Input::Disk(completion));
    }

    pub(crate) fn has_sealed_pages(&self) -> bool {
        !self.sealed.is_empty()
    }

    /// Carries out what is asked about the bodies of large messages, unless that is held.
    pub(crate) fn complete_large(&mut self) {
        while let Some(answer) = self.large.carry_out() {
            if let Some(completion) = answer {
                self.input(Input::Disk(Completion::Large(completion)));
            }
        }
    }

    pub(crate) fn complete_disk(&mut self) {
        for batch in std::mem::take(&mut self.waiting) {
            for write in &batch.writes {
                let file = self
                    .files
                    .entry(write.segment)
                    .or_insert_with(|| vec![0; self.settings.journal.file_size as usize]);
                patch(file, write.offset, &write.pieces.concat());
            }
            self.input(Input::Disk(Completion::Stored(batch.end)));
        }
    }

    pub(crate) fn connect(&mut self, client: u64, user: &str) {
        let client = ConnectionId(client);
        self.input(Input::Connected(client));
        let roles = Arc::new([user.to_owned()].into());
        let identity = Identity {
            user: user.into(),
            roles,
            is_member: false,
            seat: None,
        };
        self.ask(
            client.0,
            Command::Session(
                SESSION,
                SessionCommand::Open {
                    identity,
                    client_id: None,
                },
            ),
        );
    }

    pub(crate) fn ask(&mut self, client: u64, command: Command) {
        self.input(Input::Client(ConnectionId(client), vec![command]));
    }

    pub(crate) fn ticket(&mut self) -> Ticket {
        self.tickets += 1;
        Ticket(self.tickets)
    }

    pub(crate) fn send(
        &mut self,
        client: u64,
        message: Message,
        routing: Option<RoutingType>,
    ) -> Ticket {
        self.send_in(client, message, routing, None)
    }

    pub(crate) fn send_in(
        &mut self,
        client: u64,
        message: Message,
        routing: Option<RoutingType>,
        transaction: Option<TransactionId>,
    ) -> Ticket {
        let ticket = self.ticket();
        let send = Send {
            message: message.into(),
            routing,
            transaction,
            retain: false,
            packet: None,
            upload: None,
            ticket: Some(ticket),
        };
        self.ask(client, Command::Send(SESSION, send));
        ticket
    }

    pub(crate) fn consume(
        &mut self,
        client: u64,
        consumer: u64,
        address: &str,
        routing: Option<RoutingType>,
    ) -> Ticket {
        self.consume_with(client, consumer, address, routing, |_| {})
    }

    pub(crate) fn consume_with(
        &mut self,
        client: u64,
        consumer: u64,
        address: &str,
        routing: Option<RoutingType>,
        change: impl FnOnce(&mut ConsumerOpen),
    ) -> Ticket {
        let ticket = self.ticket();
        let mut open = consumer_of(address, routing, ticket);
        change(&mut open);
        self.ask(
            client,
            Command::Consumer(ConsumerId(consumer), ConsumerCommand::Open(Box::new(open))),
        );
        ticket
    }

    pub(crate) fn settle(
        &mut self,
        client: u64,
        consumer: u64,
        delivery: u64,
        outcome: Outcome,
    ) -> Ticket {
        self.settle_in(client, consumer, delivery, outcome, None)
    }

    pub(crate) fn settle_in(
        &mut self,
        client: u64,
        consumer: u64,
        delivery: u64,
        outcome: Outcome,
        transaction: Option<TransactionId>,
    ) -> Ticket {
        let ticket = self.ticket();
        let deliveries = Deliveries::One(DeliveryId(delivery));
        let settle = Settle {
            deliveries,
            outcome,
            transaction,
            ticket: Some(ticket),
        };
        self.ask(
            client,
            Command::Consumer(ConsumerId(consumer), ConsumerCommand::Settle(settle)),
        );
        ticket
    }

    pub(crate) fn transaction(&mut self, client: u64, id: u64, command: TransactionCommand) {
        self.ask(client, Command::Transaction(TransactionId(id), command));
    }

    /// What `client` has been told since the last look, as short words.
    pub(crate) fn told(&mut self, client: u64) -> Vec<String> {
        let (mine, rest) = std::mem::take(&mut self.events)
            .into_iter()
            .partition(|(to, _)| to.0 == client);
        self.events = rest;
        mine.into_iter().map(|(_, event)| describe(event)).collect()
    }

    pub(crate) fn pass(&mut self, millis: u64) {
        self.now.wall += millis;
        self.now.monotonic = self
            .now
            .monotonic
            .after(std::time::Duration::from_millis(millis));
        self.input(Input::Time);
    }

    /// What the log has been told since the last look.
    pub(crate) fn noticed(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.notices)
    }

    pub(crate) fn counters(&self, queue: &str) -> Counters {
        let queues = &self.node.engine().state().queues;
        queues.named(queue).expect("there").counters
    }

    pub(crate) fn queue_len(&self, name: &str) -> Option<usize> {
        self.node
            .engine()
            .state()
            .queues
            .named(name)
            .map(|queue| queue.len())
    }
}

/// The brokers of a pair differ, and so do the nodes of a cluster.
fn seed(settings: &ClusteredSettings) -> Seed {
    let backup = settings.pair.as_ref().is_some_and(|pair| !pair.primary);
    let connection = settings.cluster.connections.first();
    let node = connection.map_or(0, |it| u128::from(it.connector.port) << 96);
    Seed(u128::from(backup) << 64 | node | 7)
}

pub(crate) fn describe(event: Event) -> String {
    match event {
        Event::Done(ticket) => format!("done {ticket}"),
        Event::Answer(ticket, answer) if matches!(*answer, Answer::AmpleRoom) => {
            format!("ample {ticket}")
        }
        Event::Refused(_, refusal) => format!("refused {refusal}"),
        Event::Deliver(d) => {
            let body = match &d.message.body {
                Body::Inline(bytes) => String::from_utf8_lossy(bytes).into_owned(),
                Body::Large(large) => format!("large {}", large.size),
            };
            let again = if d.attempts > 0 {
                format!(" again {}", d.attempts)
            } else {
                String::new()
            };
            let packet = d.packet.map_or_else(String::new, |packet| {
                let dup = if packet.again { " dup" } else { "" };
                format!(" packet {} qos {}{dup}", packet.id, packet.qos as u8)
            });
            let published = d.message.published.as_ref();
            let retained = match published.map(|published| (published.retain, published.stored)) {
                Some((_, true)) => " stored",
                Some((true, false)) => " retain",
                _ => "",
            };
            let (consumer, delivery) = (d.consumer, d.delivery);
            format!("{consumer} {body} #{delivery}{packet}{retained}{again}")
        }
        Event::Attached(ticket, attached) => {
            let present = if attached.present { "present" } else { "new" };
            let filters = attached.subscriptions.iter().map(|one| &*one.filter);
            let filters: Vec<&str> = filters.collect();
            let received: Vec<String> = attached.received.iter().map(PacketId::to_string).collect();
            format!(
                "attached {ticket} {present} [{}] [{}]",
                filters.join(", "),
                received.join(", ")
            )
        }
        Event::Uploaded(upload, bytes) => format!("uploaded {upload} {bytes}"),
        Event::Window(download, bytes) => format!("window {download} {}", bytes.len()),
        Event::DownloadFailed(download) => format!("download {download} failed"),
        other => format!("{other:?}"),
    }
}

pub(crate) fn message(address: &str, body: &str) -> Message {
    Message::new(
        address.into(),
        Kind::Text,
        Bytes::copy_from_slice(body.as_bytes()),
    )
}

pub(crate) fn with_property(mut message: Message, name: &str, value: Value<'_>) -> Message {
    let mut builder = PropertiesBuilder::default();
    builder.push(name, value);
    message.properties = builder.finish();
    message
}

/// A consumer that takes whatever there is.
pub(crate) fn consumer_of(
    address: &str,
    routing: Option<RoutingType>,
    ticket: Ticket,
) -> ConsumerOpen {
    ConsumerOpen {
        session: SESSION,
        address: address.into(),
        routing,
        subscription: Subscription::Temporary,
        selector: String::new(),
        browse: false,
        no_local: false,
        priority: 0,
        credit: Credit::messages(Credit::UNLIMITED),
        settling: Settling::ByDelivery,
        retained: false,
        kept: None,
        ticket,
    }
}
