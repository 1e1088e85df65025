// SPDX-License-Identifier: Apache-2.0
//! fe2o3-amqp, unmodified: `amqp-rust URL`. Scenario by scenario; the last line counts.
#![forbid(unsafe_code)]

mod resuming;
mod sources;

use std::error::Error;
use std::future::Future;
use std::time::Duration;

use fe2o3_amqp::link::receiver::CreditMode;
use fe2o3_amqp::transaction::{
    Controller, Transaction, TransactionAcquisition, TransactionDischarge, TransactionPosting,
    TransactionRetirement,
};
use fe2o3_amqp::types::messaging::{Message, Source, Target};
use fe2o3_amqp::{Connection, Delivery, Receiver, Sender, Session};
use tokio::time::timeout;

type Outcome = Result<(), Box<dyn Error>>;

const WAIT: Duration = Duration::from_secs(15);

struct Client {
    connection: fe2o3_amqp::connection::ConnectionHandle<()>,
    session: fe2o3_amqp::session::SessionHandle<()>,
}

impl Client {
    async fn open(url: &str) -> Result<Self, Box<dyn Error>> {
        let mut connection = Connection::open("fe2o3", url).await?;
        let session = Session::begin(&mut connection).await?;
        Ok(Self {
            connection,
            session,
        })
    }

    async fn sender(&mut self, address: &str) -> Result<Sender, Box<dyn Error>> {
        let target = Target::builder()
            .address(address)
            .capabilities(vec!["queue".into()])
            .build();
        let sender = Sender::builder()
            .name(format!("to {address}"))
            .target(target);
        Ok(sender.attach(&mut self.session).await?)
    }

    async fn receiver(&mut self, address: &str) -> Result<Receiver, Box<dyn Error>> {
        let source = Source::builder()
            .address(address)
            .capabilities(vec!["queue".into()])
            .build();
        let receiver = Receiver::builder()
            .name(format!("from {address}"))
            .source(source);
        Ok(receiver.attach(&mut self.session).await?)
    }

    async fn close(mut self) -> Outcome {
        self.session.end().await?;
        self.connection.close().await?;
        Ok(())
    }
}

async fn next(receiver: &mut Receiver) -> Result<Delivery<String>, Box<dyn Error>> {
    Ok(timeout(WAIT, receiver.recv::<String>()).await??)
}

fn expect<T: PartialEq + std::fmt::Debug>(found: T, expected: T) -> Outcome {
    match found == expected {
        true => Ok(()),
        false => Err(format!("expected {expected:?}, came {found:?}").into()),
    }
}

async fn queue(url: &str) -> Outcome {
    let mut client = Client::open(url).await?;
    let mut sender = client.sender("rust.queue").await?;
    for number in 0..50 {
        sender
            .send(number.to_string())
            .await?
            .accepted_or("not accepted")?;
    }
    let mut receiver = client.receiver("rust.queue").await?;
    for number in 0..50 {
        let delivery = next(&mut receiver).await?;
        expect(delivery.body().as_str(), &number.to_string())?;
        receiver.accept(&delivery).await?;
    }
    sender.close().await?;
    receiver.close().await?;
    client.close().await
}

async fn outcomes(url: &str) -> Outcome {
    let mut client = Client::open(url).await?;
    let mut sender = client.sender("rust.outcomes").await?;
    sender.send("again").await?.accepted_or("not accepted")?;
    let mut receiver = client.receiver("rust.outcomes").await?;
    let delivery = next(&mut receiver).await?;
    receiver.release(&delivery).await?;
    let delivery = next(&mut receiver).await?;
    expect(delivery.body().as_str(), "again")?;
    receiver.reject(&delivery, None).await?;
    receiver.close().await?;
    sender.close().await?;
    client.close().await
}

async fn large(url: &str) -> Outcome {
    let mut client = Client::open(url).await?;
    let body = "all of it ".repeat(1 << 20);
    let mut sender = client.sender("rust.large").await?;
    let message = Message::builder().value(body.clone()).build();
    sender.send(message).await?.accepted_or("not accepted")?;
    let mut receiver = client.receiver("rust.large").await?;
    let delivery = next(&mut receiver).await?;
    expect(*delivery.body() == body, true)?;
    receiver.accept(&delivery).await?;
    receiver.close().await?;
    sender.close().await?;
    client.close().await
}

async fn transactions(url: &str) -> Outcome {
    let mut client = Client::open(url).await?;
    let mut sender = client.sender("rust.transactions").await?;
    let mut receiver = client.receiver("rust.transactions").await?;
    let controller = Controller::attach(&mut client.session, "controller").await?;
    let undone = Transaction::declare(&controller, None).await?;
    undone.post(&mut sender, "undone").await?;
    undone.rollback().await?;
    let kept = Transaction::declare(&controller, None).await?;
    kept.post(&mut sender, "kept").await?;
    kept.commit().await?;
    let delivery = next(&mut receiver).await?;
    expect(delivery.body().as_str(), "kept")?;
    let taken = Transaction::declare(&controller, None).await?;
    taken.accept(&mut receiver, &delivery).await?;
    taken.commit().await?;
    controller.close().await?;
    receiver.close().await?;
    sender.close().await?;
    client.close().await
}

async fn acquisition(url: &str) -> Outcome {
    let mut client = Client::open(url).await?;
    let mut sender = client.sender("rust.acquisition").await?;
    for body in ["accepted", "only acquired"] {
        sender.send(body).await?.accepted_or("not accepted")?;
    }
    let receiver = Receiver::builder()
        .name("acquires")
        .source("rust.acquisition")
        .credit_mode(CreditMode::Manual);
    let mut receiver = receiver.attach(&mut client.session).await?;
    let controller = Controller::attach(&mut client.session, "controller").await?;
    for commits in [false, true] {
        let transaction = Transaction::declare(&controller, None).await?;
        let mut acquired = transaction.acquire(&mut receiver, 2).await?;
        let first = acquired.recv::<String>().await?;
        expect(first.body().as_str(), "accepted")?;
        expect(
            acquired.recv::<String>().await?.body().as_str(),
            "only acquired",
        )?;
        acquired.accept(&first).await?;
        match commits {
            true => acquired.commit().await?,
            false => acquired.rollback().await?,
        }
    }
    receiver.close().await?;
    let mut receiver = client.receiver("rust.acquisition").await?;
    expect(next(&mut receiver).await?.body().as_str(), "only acquired")?;
    controller.close().await?;
    receiver.close().await?;
    sender.close().await?;
    client.close().await
}

async fn scenario(title: &str, run: impl Future<Output = Outcome>) -> bool {
    match timeout(4 * WAIT, run).await {
        Ok(Ok(())) => {
            println!("ok      {title}");
            return true;
        }
        Ok(Err(error)) => println!("FAILED  {title}: {error}"),
        Err(_) => println!("FAILED  {title}: it does not end"),
    }
    false
}

#[tokio::main]
async fn main() {
    let url = std::env::args().nth(1).expect("the URL of a broker");
    let ends = [
        scenario("a queue → all messages in order", queue(&url)).await,
        scenario("released, rejected → again, and gone", outcomes(&url)).await,
        scenario("a text of 10 MiB → arrives whole", large(&url)).await,
        scenario(
            "transactions → what is committed counts",
            transactions(&url),
        )
        .await,
        scenario(
            "acquired in a transaction → back after a rollback",
            acquisition(&url),
        )
        .await,
        scenario(
            "a sender resumes without its answers → each message once",
            resuming::sender(&url),
        )
        .await,
        scenario(
            "a receiver resumes → what it held was kept for it",
            resuming::receiver(&url),
        )
        .await,
        scenario("a dynamic node → takes the answer", sources::reply(&url)).await,
        scenario(
            "dead letters → browsed by a selector",
            sources::dead_letters(&url),
        )
        .await,
        scenario(
            "a shared durable subscription → collects",
            sources::subscription(&url),
        )
        .await,
        scenario("scheduled → not before its time", sources::scheduled(&url)).await,
    ];
    let passed = ends.iter().filter(|end| **end).count();
    println!("{passed} passed, {} failed", ends.len() - passed);
    std::process::exit(i32::from(passed < ends.len()));
}
