// Proves that the core and the remaining modules do not depend on a module: a copy of src/ loses three of them.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import type * as Testing from '#ternmq/testing/index.ts'

const REMOVED = /amqp|mqtt|bridge/
const LEFT_OUT = new RegExp(
  `^modules/(${REMOVED.source})$|^nestjs$|test-kit$|^server/generated$|\\.(test|contract)\\.ts$`,
)

const root = process.cwd()

async function node(cwd: string, ...args: string[]): Promise<void> {
  await promisify(execFile)(process.execPath, args, { cwd }).catch(({ stdout, stderr }) =>
    assert.fail(`${stdout}${stderr}`),
  )
}

/** Copies the source without the folders of the modules, and deletes their names from the list of the server. */
function copyWithoutModules(copy: string): void {
  const filter = (path: string) => !LEFT_OUT.test(relative('src', path).replaceAll('\\', '/'))
  cpSync('src', join(copy, 'src'), { recursive: true, filter })
  const list = join(copy, 'src/server/modules.ts')
  const lines = readFileSync(list, 'utf8').split('\n')
  const kept = lines.filter((line) => !(line.startsWith('import') && REMOVED.test(line))).join('\n')
  writeFileSync(list, kept.replace(new RegExp(`(${REMOVED.source})Module,`, 'g'), ''))
  for (const name of ['package.json', 'tsconfig.base.json']) cpSync(name, join(copy, name))
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'), 'junction')
  const compilerOptions = { rootDir: 'src', outDir: 'dist', composite: false, declarationMap: false }
  const config = { extends: './tsconfig.base.json', compilerOptions, include: ['src'] }
  writeFileSync(join(copy, 'tsconfig.json'), JSON.stringify(config))
}

describe('the source without the modules amqp, mqtt and bridge', () => {
  it('compiles, and serves a Kafka client', { timeout: 600_000 }, async (t) => {
    const copy = mkdtempSync(join(tmpdir(), 'ternmq-removal-'))
    t.after(() => rmSync(copy, { recursive: true, force: true }))
    copyWithoutModules(copy)
    const indexScript = pathToFileURL(join(root, 'scripts/command-index.mjs'))
    await node(copy, '-e', `import('${indexScript}').then((script) => script.writeCommandIndex())`)
    await node(copy, join(root, 'node_modules/typescript/bin/tsc'))
    cpSync('engine/lz4.wasm', join(copy, 'dist/base/host/real/lz4.wasm'))

    const testing: typeof Testing = await import(pathToFileURL(join(copy, 'dist/testing/index.js')).href)
    const broker = await testing.createTestBroker({ kafka: true, topics: ['orders'] })
    const kafka = new Kafka({ brokers: broker.kafkaBrokers, logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
    try {
      await producer.connect()
      await producer.send({ topic: 'orders', messages: [{ value: 'first' }] })
      await consumer.subscribe({ topic: 'orders', fromBeginning: true })
      const value = await new Promise((resolve, reject) => {
        consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }).catch(reject)
      })
      assert.equal(value, 'first')
    } finally {
      await Promise.all([producer.disconnect(), consumer.disconnect()])
      await broker.close()
    }
  })
})
