// A Java application logs through RocketMQ's appender, which sends one-way and keeps nothing.
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { deliveryChecks } from '../runner/checks.mjs'
import { copySettings } from '../runner/files.mjs'
import { Flow } from '../runner/flow.mjs'
import { compile, javaNeeds } from '../runner/java.mjs'
import { lineSource } from '../runner/samples.mjs'
import { Service } from '../runner/service.mjs'

const TOPIC = 'logs'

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
    const nextLines = lineSource()
    const produce = async () => {
      const lines = nextLines()
      service.forgetOutput()
      await writeFile(join(dir, 'lines.new'), lines.join('\n'))
      await rename(join(dir, 'lines.new'), join(dir, 'lines.txt'))
      await service.printed(/logged/)
      return lines.map((line) => ({ key: 'app', value: `INFO ${line}` }))
    }
    const itemsOf = ({ tag, text }) => [{ key: tag, value: text }]
    const flow = new Flow({ broker, service, topic: TOPIC, produce, itemsOf })
    const outage = async (how) => {
      await broker.end(how)
      // the flow does not get these lines, so the check fails if one arrives
      const lost = await produce()
      await broker.startAgain()
      await flow.produce()
      return `${await flow.expectAll({ once: true })}, without the ${lost.length} lines of the outage`
    }
    return {
      content: deliveryChecks({ broker, service, flow }).content,
      'broker-restarts': () => outage('stop'),
      'broker-killed': () => outage('kill'),
    }
  },
}
