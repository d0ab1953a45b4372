import { SuiteKit } from '../../client-kit/suite-kit.mjs'
import { connectionChecks } from '../amqplib/connections.mjs'
import { consumerChecks } from '../amqplib/consumers.mjs'
import { deadLetterChecks } from '../amqplib/dead-letters.mjs'
import { exchangeChecks } from '../amqplib/exchanges.mjs'
import { nestChecks } from '../amqplib/nestjs.mjs'
import { fullDiskChecks, publishingChecks } from '../amqplib/publishing.mjs'
import { queueChecks } from '../amqplib/queues.mjs'
import { refusalChecks } from '../amqplib/refusals.mjs'
import { restartChecks } from '../amqplib/restart.mjs'
import { Scene } from '../amqplib/scene.mjs'
import { userChecks } from '../amqplib/users.mjs'
import { differentialSuite } from '../differential/suite.mjs'
import { managementSuite } from '../management/suite.mjs'
import { withBroker } from './brokers.mjs'

const kit = new SuiteKit({ folder: 'test/amqp', withBroker, Scene })
/** For RabbitMQ's clients of AMQP 1.0. */
const kit10 = new SuiteKit({
  folder: 'test/amqp/amqp10',
  withBroker: (options, use) =>
    withBroker(options, async (broker) => {
      if (options.setup === 'users') {
        await broker.api('PUT', 'users/limited', { password: 'a-long-secret', tags: '' })
        await broker.api('PUT', 'permissions/%2F/limited', { configure: '^own', write: '^own', read: '^own' })
      }
      await use(broker)
    }),
})

const amqplibChecks = {
  ...{ ...connectionChecks, ...exchangeChecks, ...publishingChecks, ...queueChecks },
  ...{ ...consumerChecks, ...deadLetterChecks, ...refusalChecks },
}

export const suites = [
  differentialSuite,
  managementSuite,
  kit.python('celery'),
  kit.scenes('amqplib', amqplibChecks),
  { ...kit.scenes('follower', amqplibChecks, { shape: 'raft' }), isTernmqOnly: true },
  kit.java('java', 'ClientChecks'),
  kit.java('spring', 'SpringChecks'),
  kit10.java('java10', 'RabbitChecks'),
  kit10.java('users10', 'PermissionChecks', { setup: 'users' }),
  kit10.python('python10'),
  kit.python('pika'),
  kit.python('dramatiq'),
  kit.scenes('nestjs', nestChecks),
  kit.scenes('users', userChecks, { setup: 'users' }),
  kit.scenes('full-disk', fullDiskChecks, { setup: 'full-disk' }),
  kit.scenes('restart', restartChecks),
]
