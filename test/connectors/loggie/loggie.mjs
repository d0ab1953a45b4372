// The log collector Loggie follows a file.
import assert from 'node:assert/strict'
import { appendFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { deliveryChecks } from '../runner/checks.mjs'
import { copySettings } from '../runner/files.mjs'
import { Flow } from '../runner/flow.mjs'
import { lineSource } from '../runner/samples.mjs'
import { Service } from '../runner/service.mjs'

const TOPIC = 'logs'

export const loggie = {
  title: 'Loggie 1.5.0 follows a log file',
  given: { option: 'program', what: 'the program loggie of release v1.5.0 of github.com/loggie-io/loggie' },
  needs: [],
  broker: { topics: [TOPIC], user: 'loggie', rights: { [`Topic:${TOPIC}`]: 'Pub' } },
  async checks({ broker, dir, file }) {
    const log = join(dir, 'app.log')
    await writeFile(log, '')
    await writeFile(join(dir, 'loggie.yml'), 'loggie:\n  http:\n    enabled: false\n')
    await copySettings('loggie/pipelines.yml', join(dir, 'pipelines.yml'), broker)
    const service = new Service({
      name: 'loggie',
      command: file,
      args: [],
      cwd: dir,
      dir,
      ready: /started Loggie/,
    })
    await service.start()
    const nextLines = lineSource()
    const produce = async () => {
      const lines = nextLines()
      await appendFile(log, `${lines.join('\n')}\n`)
      return lines.map((value) => ({ value }))
    }
    const flow = new Flow({ broker, service, topic: TOPIC, produce, itemsOf })
    return {
      ...deliveryChecks({ broker, service, flow, brokerMissed: /consumer batch failed/ }),
      async 'file-rotated'() {
        await flow.produce()
        await rename(log, `${log}.1`)
        await flow.produce()
        return flow.expectAll()
      },
    }
  },
}

function itemsOf({ text, tag }) {
  assert.equal(tag, 'app')
  return [{ value: text }]
}
