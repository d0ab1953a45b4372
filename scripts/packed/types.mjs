import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runIn } from './run.mjs'

const program = `
const client: ternmq.Client = null as never
const sent: Promise<ternmq.SendResult> = client.producer().send({ topic: 'demo', body: 'hello' })
void [sent, ternmq.connect, testing.createTestBroker]
`

const files = {
  'module.mts': `import * as ternmq from 'ternmq'\nimport * as testing from 'ternmq/testing'\n${program}`,
  'commonjs.cts': `import ternmq = require('ternmq')\nimport testing = require('ternmq/testing')\n${program}`,
}

/**
 * Checks the types of the installed package in ES modules and in CommonJS, its own declarations
 * included.
 */
export async function checkTypes({ cwd }) {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  const tsc = ['tsc', '--noEmit', '--strict', '--target', 'es2023']
  for (const module of ['node16', 'nodenext'])
    await runIn(cwd, [...tsc, '--module', module, ...Object.keys(files)])
  // this setting, which ts-jest uses, ignores `exports` in package.json
  await runIn(cwd, [...tsc, '--module', 'commonjs', '--skipLibCheck', 'commonjs.cts'])
}
