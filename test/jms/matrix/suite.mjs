import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { TestCli } from '#ternmq/test/harness/test-cli.ts'
import { SuiteKit } from '../../client-kit/suite-kit.mjs'
import { withBroker } from '../runner/brokers.mjs'

async function withAllPorts(options, use) {
  const { kafka, spare: mqtt } = await freePorts()
  await withBroker(
    { ...options, settings: { kafkaListenPort: kafka, mqttListenPort: mqtt } },
    async ({ env, server }) => {
      const cli = new TestCli(server)
      await cli.json('topic', 'create', 'all', '--queues', '1')
      await use({
        env: {
          ...env,
          NAMESRV_ADDR: server.namesrv,
          GRPC_PORT: server.ports.grpc,
          KAFKA_PORT: kafka,
          MQTT_PORT: mqtt,
        },
      })
    },
  )
}

const kit = new SuiteKit({ folder: 'test/jms/matrix', withBroker: withAllPorts })

export const matrixSuite = { ...kit.java('matrix', 'MatrixChecks'), isTernmqOnly: true }
