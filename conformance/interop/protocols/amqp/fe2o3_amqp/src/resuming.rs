// SPDX-License-Identifier: Apache-2.0
//! Links that are detached with unsettled deliveries, and resumed.

use fe2o3_amqp::link::receiver::ResumingReceiver;
use fe2o3_amqp::types::definitions::ReceiverSettleMode;
use fe2o3_amqp::types::messaging::{Source, Target};
use fe2o3_amqp::{Receiver, Sender};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::{Client, Outcome, WAIT, expect, next};

/// Passes on one connection, without the broker's dispositions. Not cut: fe2o3-amqp resumes within one session only.
async fn relay(listener: TcpListener, broker: String) -> std::io::Result<()> {
    let (mut from_client, mut to_client) = listener.accept().await?.0.into_split();
    let (mut from_broker, mut to_broker) = TcpStream::connect(broker).await?.into_split();
    tokio::spawn(async move { tokio::io::copy(&mut from_client, &mut to_broker).await });
    loop {
        let length = from_broker.read_u32().await?;
        let mut frame = length.to_be_bytes().to_vec();
        frame.resize(if frame == b"AMQP" { 8 } else { length as usize }, 0);
        from_broker.read_exact(&mut frame[4..]).await?;
        if !frame[8..].starts_with(b"\0\x53\x15") {
            to_client.write_all(&frame).await?;
        }
    }
}

pub async fn sender(url: &str) -> Outcome {
    let (login, broker) = url.split_once('@').ok_or("a URL without a user")?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let relayed = format!("{login}@{}", listener.local_addr()?);
    tokio::spawn(relay(listener, broker.to_owned()));
    let (mut first, mut second) = (Client::open(&relayed).await?, Client::open(url).await?);
    let mut receiver = second.receiver("rust.resumed-sender").await?;
    let target = Target::builder().address("rust.resumed-sender").timeout(60);
    let sender = Sender::builder()
        .name("resumes")
        .target(target.build())
        .receiver_settle_mode(ReceiverSettleMode::Second);
    let mut sender = sender.attach(&mut first.session).await?;
    let in_doubt = sender.send_batchable("in doubt").await?;
    expect(next(&mut receiver).await?.body().as_str(), "in doubt")?;
    let detached = sender.detach().await.map_err(|(_, error)| error)?;
    let mut sender = detached.resume().await?;
    timeout(WAIT, in_doubt)
        .await??
        .accepted_or("not accepted")?;
    let _unanswered = sender.send_batchable("last").await?;
    expect(next(&mut receiver).await?.body().as_str(), "last")?;
    sender.close().await?;
    receiver.close().await?;
    second.close().await
}

pub async fn receiver(url: &str) -> Outcome {
    let mut client = Client::open(url).await?;
    let mut sender = client.sender("rust.resumed-receiver").await?;
    let source = Source::builder()
        .address("rust.resumed-receiver")
        .timeout(60);
    let receiver = Receiver::builder()
        .name("resumes")
        .source(source.build())
        .receiver_settle_mode(ReceiverSettleMode::Second);
    let mut receiver = receiver.attach(&mut client.session).await?;
    sender.send("held").await?.accepted_or("not accepted")?;
    let held = next(&mut receiver).await?;
    let detached = receiver.detach().await.map_err(|(_, error)| error)?;

    let mut other = client.receiver("rust.resumed-receiver").await?;
    sender.send("later").await?.accepted_or("not accepted")?;
    expect(next(&mut other).await?.body().as_str(), "later")?;

    let ResumingReceiver::Resume(mut receiver) = detached.resume().await? else {
        return Err("the broker holds nothing unsettled".into());
    };
    let again = next(&mut receiver).await?;
    expect(
        (again.delivery_tag(), again.body()),
        (held.delivery_tag(), held.body()),
    )?;
    receiver.accept(&again).await?;
    receiver.close().await?;
    sender.send("last").await?.accepted_or("not accepted")?;
    expect(next(&mut other).await?.body().as_str(), "last")?;
    other.close().await?;
    sender.close().await?;
    client.close().await
}
