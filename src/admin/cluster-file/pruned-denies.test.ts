import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FileAcl } from './acl-file.ts'
import { widenedByPruning } from './pruned-denies.ts'

describe('widenedByPruning', () => {
  it('finds a remaining user that loses a Deny and keeps a default Allow', () => {
    const now: FileAcl = {
      users: { ann: { type: 'Normal', status: 'enable' } },
      rights: { 'User:ann': { 'Topic:a': { actions: ['Pub'], decision: 'Deny', from: [] } } },
      defaultRights: { 'User:ann': { 'Topic:a': { actions: ['All'], decision: 'Allow', from: [] } } },
    }
    assert.equal(widenedByPruning(now, {}, now.users), 'User:ann')
    assert.equal(widenedByPruning(now, now.rights, now.users), undefined)
    assert.equal(widenedByPruning(now, {}, {}), undefined)
    assert.equal(widenedByPruning({ ...now, defaultRights: {} }, {}, now.users), undefined)
  })
})
