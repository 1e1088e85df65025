// SPDX-License-Identifier: Apache-2.0
//! Clients cannot take the file descriptors that the disk needs, and a shortage with another cause only delays the broker.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::toy::{Client, Seen, address, durable_options, options, start};
use bytes::Bytes;
use hind_acceptors::disk::bulk::Bulk;
use hind_acceptors::options::Directories;
use hind_engine::journal::request::{Completion, LargeCompletion, LargeRequest, Request};
use hind_model::id::LargeId;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use socket2::{Domain, Socket, Type};
use tempfile::TempDir;

fn limit_descriptors(limit: u64) {
    let few = Rlimit {
        current: Some(limit),
        maximum: getrlimit(Resource::Nofile).maximum,
    };
    setrlimit(Resource::Nofile, few).expect("is allowed");
}

fn take_all_descriptors() -> Vec<File> {
    std::iter::from_fn(|| File::open("/dev/null").ok()).collect()
}

/// How often a thread has slept or blocked, from its open `status` file in `/proc`.
fn sleeps(mut status: &File) -> u64 {
    let mut text = String::new();
    status.rewind().expect("rewinds");
    status.read_to_string(&mut text).expect("reads");
    let count = text
        .lines()
        .find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
    count
        .and_then(|it| it.trim().parse().ok())
        .expect("a count")
}

/// Whether a new client gets an answer to its login.
fn is_served(address: std::net::SocketAddr) -> bool {
    let mut client = Client::connect(address);
    let answered = client.socket.write_all(b"login ann\n");
    answered.is_ok() && client.socket.read(&mut [0]).is_ok_and(|read| read == 1)
}

#[test]
fn clients_beyond_the_limit_are_refused_until_one_leaves() {
    crate::isolated(|| {
        limit_descriptors(256);
        let (seen, directory) = (Arc::default(), TempDir::new().expect("a directory"));
        let broker = start(&seen, durable_options(&seen, directory.path()));
        let address = address(&broker);
        let login = |_| Client::login(address).socket;
        let mut crowd: Vec<TcpStream> = (1..64).map(login).collect();
        let mut producer = Client::login(address);
        assert!(!is_served(address));
        let mut silent = Client::connect(address);
        assert!(silent.is_closed());
        producer.send("put stored\n");
        assert!(producer.line().starts_with("ok "));
        crowd.pop();
        while !is_served(address) {
            std::thread::yield_now();
        }
    });
}

#[test]
fn a_body_is_not_given_up_as_unreadable_for_lack_of_a_descriptor() {
    crate::isolated(|| {
        let directory = TempDir::new().expect("a directory");
        let directories = Directories {
            large_messages: directory.path().to_owned(),
            ..Directories::default()
        };
        std::fs::write(directory.path().join("hind-large-1.hlm"), "body").expect("writes");
        let mut bulk = Bulk::open(&directories).expect("opens");
        let (body, offset, length) = (LargeId(1), 0, 4);
        let status = File::open("/proc/thread-self/status").expect("opens");
        limit_descriptors(100);
        let fillers = take_all_descriptors();
        let sleeps_before = sleeps(&status);
        // A read that fails for another reason is given up after two sleeps.
        std::thread::spawn(move || {
            while sleeps(&status) < sleeps_before + 10 {
                std::thread::yield_now();
            }
            drop(fillers);
        });
        let completion = bulk.execute(Request::Large(LargeRequest::Read {
            body,
            offset,
            length,
        }));
        let read = LargeCompletion::Read {
            body,
            offset,
            bytes: Bytes::from("body"),
        };
        assert_eq!(completion, Some(Completion::Large(read)));
    });
}

#[test]
fn clients_wait_until_there_are_file_descriptors_again() {
    crate::isolated(|| {
        let seen = Arc::new(Seen::default());
        let broker = start(&seen, options(&seen));
        let address = address(&broker);
        let socket = |_| Socket::new(Domain::IPV4, Type::STREAM, None).expect("a socket");
        let sockets: Vec<_> = (0..5).map(socket).collect();
        // Files that fill the table would miss a descriptor that a starting thread holds for a moment.
        limit_descriptors(3);
        let clients: Vec<TcpStream> = sockets
            .into_iter()
            .map(|socket| {
                socket
                    .connect(&address.into())
                    .expect("the system connects");
                let mut client = TcpStream::from(socket);
                client
                    .write_all(b"login ann\n")
                    .expect("the system takes it");
                client
            })
            .collect();
        std::thread::sleep(Duration::from_millis(50));
        assert_eq!(
            seen.connected.load(Ordering::SeqCst),
            0,
            "there is no descriptor for them"
        );
        limit_descriptors(100);
        for client in clients {
            let mut line = String::new();
            BufReader::new(client).read_line(&mut line).expect("reads");
            assert_eq!(line, "hello ann\n");
        }
    });
}
