// Checks of the commands for MQTT. They are a part of cli.mjs.
import assert from 'node:assert/strict'

/** Each command, and what TernMQ's result has. */
const STEPS = [
  ['mqtt send home/lamp on --retain', /published/],
  ['mqtt status', /"sessions":0/],
  ['retained tree home', /"branch":"home\/lamp"/],
  ['retained list home/+', /"body":"on"/],
  ['retained delete home/# --yes', /"messages":1/],
  ['session list', /^\[\]$/],
  ['session shared', /^\[\]$/],
  ['session delete lamp --yes --if-exists', /"isMissing":true/],
]

/** test/e2e/mqtt/mqtt-verbs.test.ts runs these with clients. */
const FAILURES = [
  ['session show lamp', /does not exist/],
  ['session subscriptions lamp', /does not exist/],
  ['session disconnect lamp', /does not exist/],
  ['mqtt tail #/lamp', /last level/],
]

/** The checks with the clients of cli.mjs. */
export function mqttChecks(context) {
  return { 'mqtt-sessions': () => checks['mqtt-sessions'](context) }
}

const checks = {
  async 'mqtt-sessions'({ cli, isTernmq }) {
    for (const [line, expected] of STEPS) {
      const words = line.split(' ')
      if (isTernmq) assert.match(JSON.stringify(await cli.value(...words)), expected)
      else assert.match(await cli.fail(...words), /Only TernMQ brokers/)
    }
    for (const [line, reason] of FAILURES)
      assert.match(await cli.fail(...line.split(' ')), isTernmq ? reason : /Only TernMQ brokers/)
  },
}
