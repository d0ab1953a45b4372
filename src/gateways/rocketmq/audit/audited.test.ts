import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { slaveRules } from '../guard/slave-guard.ts'
import { audited } from './audited.ts'

describe('the rules of the audit log', () => {
  it('decide about each request code once: add a new one to a list in audited.ts', () => {
    const listed: string[] = Object.values(audited).flat()
    assert.deepEqual(
      Object.keys(RequestCode).filter((name) => !listed.includes(name)),
      [],
    )
    assert.equal(new Set(listed).size, listed.length)
  })

  it('ignore no change that a slave refuses, other than its previews', () => {
    const ignored: readonly string[] = audited.none
    assert.deepEqual(
      slaveRules.change.filter((name) => ignored.includes(name) && !name.startsWith('TERN_CHECK_')),
      [],
    )
  })
})
