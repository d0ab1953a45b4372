import assert from 'node:assert/strict'
import { it } from 'node:test'
import { ClientVersion } from '../frame/client-version.ts'
import { languageFor } from './client-kind.ts'

it('a tool gets only languages that its release has', () => {
  assert.equal(languageFor(ClientVersion.V4_9_4, 'NODE_JS'), 'OTHER')
  assert.equal(languageFor(ClientVersion.V4_9_4, 'GO'), 'GO')
  assert.equal(languageFor(ClientVersion.V5_5_0, 'NODE_JS'), 'NODE_JS')
})
