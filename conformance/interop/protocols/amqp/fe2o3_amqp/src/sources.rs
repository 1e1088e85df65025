// SPDX-License-Identifier: Apache-2.0
//! What a source can ask for, and when messages come from it.

use std::error::Error;
use std::time::{Duration, Instant};

use fe2o3_amqp::types::messaging::{
    DistributionMode, Message, MessageAnnotations, Properties, Source, TerminusDurability,
};
use fe2o3_amqp::types::primitives::Value;
use fe2o3_amqp::{Receiver, Sender};
use serde_amqp::described::Described;
use serde_amqp::descriptor::Descriptor;

use crate::{Client, Outcome, expect, next};

async fn attach(client: &mut Client, source: Source) -> Result<Receiver, Box<dyn Error>> {
    let receiver = Receiver::builder().name("rust").source(source);
    Ok(receiver.attach(&mut client.session).await?)
}

pub async fn reply(url: &str) -> Outcome {
    let (mut asking, mut answering) = (Client::open(url).await?, Client::open(url).await?);
    let mut answers = attach(&mut asking, Source::builder().dynamic(true).build()).await?;
    let reply_to = answers.source().as_ref().and_then(|it| it.address.clone());
    let properties = Properties {
        reply_to,
        ..Properties::default()
    };
    let question = Message::builder().properties(properties).value("question");
    asking
        .sender("rust.questions")
        .await?
        .send(question.build())
        .await?;
    let asked = next(&mut answering.receiver("rust.questions").await?).await?;
    let to = asked.into_message().properties.and_then(|it| it.reply_to);
    answering
        .sender(&to.ok_or("no reply-to")?)
        .await?
        .send("answer")
        .await?;
    expect(next(&mut answers).await?.body().as_str(), "answer")
}

/// Browses the dead-letter queue with a selector, twice.
pub async fn dead_letters(url: &str) -> Outcome {
    let mut client = Client::open(url).await?;
    for address in ["rust.unwanted", "rust.wanted"] {
        client.sender(address).await?.send(address).await?;
        let mut receiver = client.receiver(address).await?;
        let delivery = next(&mut receiver).await?;
        receiver.reject(&delivery, None).await?;
        receiver.close().await?;
    }
    for _ in 0..2 {
        let selector = Described {
            descriptor: Descriptor::Name("apache.org:selector-filter:string".into()),
            value: Value::from("_AMQ_ORIG_ADDRESS = 'rust.wanted'"),
        };
        let source = Source::builder()
            .address("DLQ")
            .distribution_mode(DistributionMode::Copy)
            .add_to_filter("selector", selector);
        let mut browser = attach(&mut client, source.build()).await?;
        let delivery = next(&mut browser).await?;
        expect(delivery.body().as_str(), "rust.wanted")?;
        browser.accept(&delivery).await?;
        browser.close().await?;
    }
    client.close().await
}

pub async fn subscription(url: &str) -> Outcome {
    let source = Source::builder()
        .address("rust.topic")
        .durable(TerminusDurability::Configuration)
        .capabilities(vec!["topic".into(), "shared".into()])
        .build();
    let (mut one, mut other) = (Client::open(url).await?, Client::open(url).await?);
    for subscriber in [
        attach(&mut one, source.clone()).await?,
        attach(&mut other, source.clone()).await?,
    ] {
        subscriber.detach().await.map_err(|(_, error)| error)?;
    }
    Sender::attach(&mut one.session, "publishes", "rust.topic")
        .await?
        .send("meanwhile")
        .await?;
    let mut back = Client::open(url).await?;
    expect(
        next(&mut attach(&mut back, source).await?)
            .await?
            .body()
            .as_str(),
        "meanwhile",
    )
}

pub async fn scheduled(url: &str) -> Outcome {
    let (mut client, began) = (Client::open(url).await?, Instant::now());
    let delay = MessageAnnotations::builder().insert("x-opt-delivery-delay", 1000_i64);
    let message = Message::builder()
        .message_annotations(delay.build())
        .value("later");
    client
        .sender("rust.scheduled")
        .await?
        .send(message.build())
        .await?;
    next(&mut client.receiver("rust.scheduled").await?).await?;
    // The broker's clock counts whole milliseconds.
    expect(began.elapsed() >= Duration::from_millis(999), true)
}
