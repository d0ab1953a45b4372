/**
 * What works with which clients: checks of the interop suite (test/interop/README.md lists them).
 */
const features = `
| sends: synchronous, asynchronous, one-way, batch, with a selector | yes | yes | yes | yes |
| bodies compressed by zlib, LZ4 or Zstandard | yes | yes | | |
| push consumers with tags | yes | yes | yes | yes |
| new groups that start at the first or last offset, or at a time | yes | yes | | |
| broadcast | yes | yes | yes | |
| pull and lite pull | yes | yes | | yes |
| pop (Java 5, \`setClientRebalance(false)\`) | yes | | | |
| rebalance after a member was killed | yes | yes | yes | |
| ordered consumption | yes | yes | yes | yes |
| delay levels | yes | yes | yes | yes |
| timer messages and their recall (Java 5) | yes | | | |
| retries and dead letters | yes | yes | yes | yes |
| transactions | yes | yes | | |
| SQL92 filters | yes | yes | yes | |
| request and reply | yes | no | | |
| queries by key and id, message traces | yes | | | |
| offset resets while consumers run | yes | | | |
| namespaces, units, the VIP port | yes | | | |
| users and policies (ACL 2.0), ACL 1.0 accounts | yes | | yes | |
| TLS | yes | | | |
| restart and \`kill -9\` of the broker | yes | yes | yes | |
`
  .trim()
  .split('\n')

const otherProjects = `## Other projects' tests

These are recorded results with builds up to TernMQ 0.2.0. TernMQ's suites do not repeat them.

| tests | version | result |
|---|---|---|
| rocketmq-e2e, Java with gRPC | 7811611, client 5.0.3 | 119 of 119 pass. RocketMQ 5.5.0 with its proxy: 119, of which 13 needed a second attempt on a busy machine |
| rocketmq-e2e, Go with gRPC | 7811611, client of March 2023 | 6 of 6 pass, as with RocketMQ 5.5.0 |
| rocketmq-e2e, Java with remoting; Spring | 7811611, client 4.9.3; \`rocketmq-spring\` 2.2.3 | 82 and 11 tests. \`testNullConsumption\` fails on a busy machine: its group [starts at an empty queue](#clients) |
| RocketMQ Streams, \`WordCount\` example | 22976de | correct counts |
| a Flink 1.15.0 job with rocketmq-flink | 5e13440; fce246b fails at its start | no loss after a broker restart, or \`kill -9\` of the broker or job |
| franz-go, tests that use a broker | 1.22.4 | of 40, 29 pass, including \`TestGroupETL\` and \`TestTxnEtl\`; 7 skip themselves; 4 fail |

The Java tests ran with \`enablePropertyFilter=true\`. Two gRPC tests got a closed loopback port as their wrong address.

franz-go's loads had 20,000 records instead of 500,000. Six skipped tests need share groups or KIP-848, which the tested release lacked. One needs a
broker without old Produce versions. These fail:

| test | it expects |
|---|---|
| \`TestConsumeRegex\` | the topic \`__consumer_offsets\` |
| \`TestIssueFetchLargerThanBrokerMaxReadBytes\` | that \`max.message.bytes\` allows 5 MiB. \`maxMessageSize\` (4 MiB) still applies |
| \`TestPooling\`, \`TestConsumeMaxDecompressBatchBytes\` | to fetch the compressed batch that it has sent |
`

/** The sections of docs/reference/compatibility.md about clients. */
export const clientsDoc: readonly string[] = [
  '## Clients',
  '',
  '| client | versions | result |',
  '|---|---|---|',
  '| Java, `rocketmq-client` | 4.9.3, 4.9.8, 5.5.0 | works, with JSON and binary headers |',
  '| | 4.4.0 | works; on JDK 17 add `--add-opens java.base/java.nio=ALL-UNNAMED` |',
  '| Spring, `rocketmq-spring` | 2.2.3 | works |',
  '| Spring Boot 2.0.1, `rocketmq-spring-boot-starter` | 2.0.3 | works; on JDK 17 add `--add-opens java.base/java.lang=ALL-UNNAMED` |',
  '| Go, `rocketmq-client-go` | 2.1.2 | works, except requests with replies: the client loses the body of the reply, with RocketMQ too |',
  '| Node.js, `ternmq/client` | this version | works |',
  '| Node.js, `ali-ons` | 3.12.0 | works |',
  '| Python, `rocketmq` (C++ client `librocketmq` 1.2) | 0.4.4 | works |',
  '| Rust, `rocketmq-client-rust` | 1.0.0 | sends and push consumers work; the rest was not tested |',
  '| `mqadmin`, `rocketmq-tools` | 5.5.0 | works, see [below](#mqadmin) |',
  '| | 4.9.8 | works, except `updateGlobalWhiteAddr` ([security](operations.md#acl-10)) |',
  '| [gRPC](../clients/grpc.md): Java, `rocketmq-client-java` | 5.2.2 | works |',
  '| gRPC: Go, `rocketmq-clients/golang` | 5.1.4 | works |',
  '| gRPC: Python, `rocketmq-python-client` | 5.1.2 | works |',
  '| gRPC: Node.js, `rocketmq-client-nodejs` | 1.0.8 | works |',
  '| gRPC: Rust, `rocketmq` | 5.0.0 | works |',
  '| gRPC: C++, C#, PHP; `rocketmqpy`, `dpyrocketmq` | | not tested |',
  "| [Kafka's clients](../kafka/README.md) | [versions](../../test/kafka/README.md#suites) | work |",
  '| `rocketmq-client-python`, `apache-rocketmq` (npm) | 2.0.0 | not tested: they require a `librocketmq` that must be installed separately |',
  '| [connectors](../clients/connectors.md): Debezium Server, Canal, Flink, Loggie, `rocketmq-logappender` | see there | work, with the limits on that page |',
  '| connectors: Spark, Storm, Filebeat, Logstash, Fluentd and others | | not tested. TernMQ has none of its own |',
  '',
  'Limits:',
  '',
  '- A batch has at most 32,768 messages. RocketMQ accepts more. Each message gets a copy of the properties of its batch;',
  '  these copies may have 32 MiB together.',
  '- Asynchronous requests of the Java client (`producer.request` with a callback) run the callback before the reply has arrived, with RocketMQ too.',
  '- A group that starts at the end of an empty queue can miss a message that arrives during its start, as with RocketMQ.',
  '',
  'An empty cell means that the client does not have the feature, or that it was not tested.',
  '',
  '| feature | Java 4.9.8, 5.5.0 | Go | `ali-ons` | Python, C++ |',
  '|---|---|---|---|---|',
  ...features,
  '',
  otherProjects,
]
