import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { ALL_CODES } from '#ternmq/server/test-kit/test-requests.ts'
import { compatibilityDoc } from '../scripts/docs/compatibility-doc.ts'
import { supportedRequests } from './supported-requests.ts'
import { testOfCode } from './tests-by-code.ts'

const root = findRoot(dirname(fileURLToPath(import.meta.url)))

function findRoot(from: string): string {
  return existsSync(join(from, 'package.json')) ? from : findRoot(dirname(from))
}

describe('testOfCode', () => {
  it('has a test file for every supported request code, which contains its name or number', async () => {
    const states = [
      ...compatibilityDoc(await supportedRequests()).matchAll(/^\| \d+ \| (\w+) \| (.*?) \|$/gm),
    ]
    const live = states.filter(([, , state]) => /^(broker|NameServer|sent to clients)/.test(state ?? ''))
    assert.ok(live.length > 100, `${live.length} codes`)
    for (const [, name = ''] of live) {
      const file = testOfCode.get(name)
      assert.ok(file !== undefined, `${name} has no test`)
      const code = new RegExp(`\\b${name}\\b|(?:ask\\(|code: )${ALL_CODES[name]}\\b`)
      assert.match(readFileSync(join(root, file), 'utf8'), code, `${file} does not contain ${name}`)
    }
    const dead = [...testOfCode.keys()].filter((name) => !live.some(([, each]) => each === name))
    assert.deepEqual(dead, [])
  })
})
