// A Java application logs through RocketMQ's appender, which sends one-way and keeps nothing.
import assert from 'node:assert/strict'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { eventually } from '../runner/eventually.mjs'
import { copySettings } from '../runner/files.mjs'
import { Flow } from '../runner/flow.mjs'
import { compile, javaNeeds } from '../runner/java.mjs'
import { lineSource } from '../runner/samples.mjs'
import { Service } from '../runner/service.mjs'

const TOPIC = 'logs'
const GREETING = 'hello'

export const logback = {
  title: 'Logback writes with rocketmq-logappender 4.9.0',
  needs: javaNeeds,
  // the appender cannot sign
  broker: { topics: [TOPIC] },
  async checks({ broker, dir }) {
    await copySettings('logback/logback.xml', join(dir, 'logback.xml'), broker)
    const program = await compile({ name: 'logback', main: 'LogLines', dir, opens: ['java.nio'] })
    const service = new Service({ name: 'application', ...program, dir, ready: /started/ })
    await service.start()
    const log = async (lines) => {
      service.forgetOutput()
      await writeFile(join(dir, 'lines.new'), lines.join('\n'))
      await rename(join(dir, 'lines.new'), join(dir, 'lines.txt'))
      await service.printed(/logged/)
      return lines.map((line) => ({ value: `INFO ${line}` }))
    }
    // on a busy machine, the first send of a JVM can exceed its timeout
    await eventually(async () => {
      await log([GREETING])
      assert.notEqual((await broker.read(TOPIC)).length, 0, 'no line arrives')
    })
    const nextLines = lineSource()
    const flow = new Flow({ broker, service, topic: TOPIC, produce: () => log(nextLines()), itemsOf })
    const content = async () => {
      await flow.produce()
      return flow.expectAll({ mayRepeat: () => false })
    }
    const outage = async (how) => {
      await broker.end(how)
      // the flow does not get these lines, so the check fails if one arrives
      const lost = await log(nextLines())
      await broker.startAgain()
      return `${await content()}, without the ${lost.length} lines of the outage`
    }
    return { content, 'broker-restarts': () => outage('stop'), 'broker-killed': () => outage('kill') }
  },
}

function itemsOf({ text, tag }) {
  assert.equal(tag, 'app')
  return text === `INFO ${GREETING}` ? [] : [{ value: text }]
}
