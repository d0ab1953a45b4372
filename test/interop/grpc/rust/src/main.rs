//! The driver of the official gRPC client for Rust. ../../driver.mjs describes its requests.
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{bail, Context, Result};
use rocketmq::conf::{ClientOption, ProducerOption, SimpleConsumerOption};
use rocketmq::model::common::{FilterExpression, FilterType};
use rocketmq::model::message::{MessageBuilder, MessageView};
use rocketmq::model::transaction::{Transaction, TransactionResolution};
use rocketmq::{Producer, SimpleConsumer};
use serde_json::{from_value, json, Value};

struct Consumer {
    client: SimpleConsumer,
    topic: String,
    filter: FilterExpression,
    /// The last delivery of each message, by its id.
    deliveries: Mutex<HashMap<String, MessageView>>,
}

#[derive(Default)]
struct Clients {
    producers: Mutex<HashMap<String, Arc<Producer>>>,
    consumers: Mutex<HashMap<String, Arc<Consumer>>>,
}

fn main() -> Result<()> {
    let runtime = tokio::runtime::Runtime::new()?;
    let clients = Arc::new(Clients::default());
    for line in std::io::stdin().lines() {
        let request: Value = serde_json::from_str(&line?)?;
        let clients = clients.clone();
        runtime.spawn(async move {
            let response = match run(&request, &clients).await {
                Ok(result) => json!({ "id": request["id"], "result": result }),
                Err(error) => json!({ "id": request["id"], "error": format!("{error:#}") }),
            };
            println!("={response}");
        });
    }
    std::process::exit(0)
}

async fn run(request: &Value, clients: &Clients) -> Result<Value> {
    let name = text(request, "client");
    let producer = || clients.producers.lock().unwrap().get(&name).cloned().context("no producer");
    let consumer = || clients.consumers.lock().unwrap().get(&name).cloned().context("no consumer");
    match text(request, "op").as_str() {
        "producer" => {
            let started = start_producer(request).await?;
            clients.producers.lock().unwrap().insert(name, Arc::new(started));
        }
        "simple" => {
            let started = start_consumer(request).await?;
            clients.consumers.lock().unwrap().insert(name, Arc::new(started));
        }
        "send" => return send(request, &*producer()?).await,
        "receive" => return receive(request, &*consumer()?).await,
        "ack" => {
            let consumer = consumer()?;
            let view = consumer.deliveries.lock().unwrap().remove(&text(request, "messageId"));
            consumer.client.ack(&view.context("no delivery")?).await?;
        }
        "stop" => stop(&name, clients).await?,
        op => bail!("there is no op {op}"),
    }
    Ok(Value::Null)
}

fn text(request: &Value, field: &str) -> String {
    request[field].as_str().unwrap_or_default().to_string()
}

fn client_option(request: &Value) -> Result<ClientOption> {
    let mut option = ClientOption::default();
    option.set_access_url(std::env::var("GRPC_ENDPOINTS")?);
    option.set_enable_tls(std::env::var("GRPC_TLS")? == "true");
    option.set_timeout(Duration::from_secs(30));
    // The client gives up at the moment when the poll ends. RocketMQ's proxy responds in time only
    // if it shortens the poll, as it does with the default of 40 s.
    if std::env::var("GRPC_SERVER")? == "ternmq" {
        option.set_long_polling_timeout(Duration::from_secs(8));
    }
    if request["accessKey"].is_string() {
        option.set_access_key(text(request, "accessKey"));
        option.set_secret_key(text(request, "secretKey"));
    }
    Ok(option)
}

async fn start_producer(request: &Value) -> Result<Producer> {
    let mut option = ProducerOption::default();
    option.set_topics(vec![text(request, "topic")]);
    let name = text(request, "client");
    let checker = move |_, view: MessageView| {
        println!("={}", json!({ "client": name, "message": described(&view) }));
        match view.properties().get("verdict").map(String::as_str) {
            Some("no") => TransactionResolution::ROLLBACK,
            _ => TransactionResolution::COMMIT,
        }
    };
    let mut producer = Producer::new_transaction_producer(option, client_option(request)?, Box::new(checker))?;
    producer.start().await?;
    Ok(producer)
}

async fn start_consumer(request: &Value) -> Result<Consumer> {
    let topic = text(request, "topic");
    let mut option = SimpleConsumerOption::default();
    option.set_topics(vec![&topic]);
    option.set_consumer_group(text(request, "group"));
    let mut client = SimpleConsumer::new(option, client_option(request)?)?;
    client.start().await?;
    let kind = if request["isSql"] == true { FilterType::Sql } else { FilterType::Tag };
    let filter = FilterExpression::new(kind, text(request, "filter"));
    Ok(Consumer { client, topic, filter, deliveries: Mutex::default() })
}

async fn send(request: &Value, producer: &Producer) -> Result<Value> {
    let keys: Option<Vec<String>> = from_value(request["keys"].clone())?;
    let properties: Option<HashMap<String, String>> = from_value(request["properties"].clone())?;
    let mut message = MessageBuilder::builder()
        .set_topic(text(request, "topic"))
        .set_body(text(request, "body").into_bytes())
        .set_keys(keys.unwrap_or_default())
        .set_properties(properties.unwrap_or_default());
    if let Some(tag) = request["tag"].as_str() {
        message = message.set_tag(tag);
    }
    if let Some(group) = request["messageGroup"].as_str() {
        message = message.set_message_group(group);
    }
    if let Some(delivery_ms) = request["deliveryMs"].as_i64() {
        message = message.set_delivery_timestamp(delivery_ms / 1000);
    }
    let Some(end) = request["transaction"].as_str() else {
        return Ok(json!({ "id": producer.send(message.build()?).await?.message_id() }));
    };
    let transaction = producer.send_transaction_message(message.enable_transaction().build()?).await?;
    let receipt = json!({ "id": transaction.message_id() });
    match end {
        "commit" => transaction.commit().await?,
        "rollback" => transaction.rollback().await?,
        _ => {}
    }
    Ok(receipt)
}

async fn receive(request: &Value, consumer: &Consumer) -> Result<Value> {
    let invisible = Duration::from_secs(request["seconds"].as_u64().context("no seconds")?);
    let views = consumer.client.receive_with(&consumer.topic, &consumer.filter, 32, invisible).await?;
    let messages = views.iter().map(described).collect();
    let by_id = views.into_iter().map(|view| (view.message_id().to_string(), view));
    consumer.deliveries.lock().unwrap().extend(by_id);
    Ok(messages)
}

async fn stop(name: &str, clients: &Clients) -> Result<()> {
    let producer = clients.producers.lock().unwrap().remove(name);
    if let Some(producer) = producer {
        return Ok(Arc::into_inner(producer).context("the producer is in use")?.shutdown().await?);
    }
    let consumer = clients.consumers.lock().unwrap().remove(name);
    Ok(consumer.and_then(Arc::into_inner).context("the consumer is in use")?.client.shutdown().await?)
}

fn described(view: &MessageView) -> Value {
    json!({
        "id": view.message_id(),
        "body": String::from_utf8_lossy(view.body()),
        "tag": view.tag(),
        "keys": view.keys(),
        "properties": view.properties(),
        "messageGroup": view.message_group(),
        "attempt": view.delivery_attempt(),
    })
}
