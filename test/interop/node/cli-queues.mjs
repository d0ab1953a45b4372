// Checks of the commands for queues, exchanges and virtual hosts. They are a part of cli.mjs.
import assert from 'node:assert/strict'

/** Each command, and what TernMQ's result has. */
const STEPS = [
  ['vhost create shop', /"isNew":true/],
  ['vhost list', /"vhost":"shop"/],
  ['vhost delete shop --yes', /was deleted/],
  ['queue create jobs', /"isNew":true/],
  ['exchange create orders --type fanout', /"isNew":true/],
  ['exchange show orders', /"type":"fanout"/],
  ['exchange list', /"orders"/],
  ['binding create orders jobs', /"isNew":true/],
  ['binding list', /"jobs"/],
  ['exchange send orders first', /orders/],
  ['queue browse jobs', /"body":"first"/],
  ['queue move jobs --topic cli-moved --yes', /"moved":1/],
  ['queue send jobs second', /jobs/],
  ['queue show jobs', /"ready":1/],
  ['queue list', /"queue":"jobs"/],
  ['queue consumers jobs', /^\[\]$/],
  ['queue purge jobs --yes', /"messages":1/],
  ['binding delete orders jobs', /was deleted/],
  ['exchange delete orders --yes', /was deleted/],
  ['queue delete jobs --yes', /was deleted/],
]

/** The checks with the clients of cli.mjs. */
export function queueChecks(context) {
  return { 'amqp-queues': () => checks['amqp-queues'](context) }
}

const checks = {
  async 'amqp-queues'({ cli, isTernmq, newTopic }) {
    await newTopic('cli-moved')
    for (const [line, expected] of STEPS) {
      const words = line.split(' ')
      if (isTernmq) assert.match(JSON.stringify(await cli.value(...words)), expected)
      else assert.match(await cli.fail(...words), /Only TernMQ brokers/)
    }
  },
}
