import assert from 'node:assert/strict'
import { it } from 'node:test'
import { PeerTrust } from './peer-trust.ts'

const trustOf = (haSecret: string) =>
  PeerTrust.of({ aclEnable: false, authenticationEnabled: false, haSecret }, undefined) ?? assert.fail()

it('the signature of a broker without users fits only its request code and secret', () => {
  const body = Buffer.from('{}')
  const fields = trustOf('one').signed({ code: 1, body }).extFields ?? {}
  assert.equal(trustOf('one').isSigned({ code: 1, body, fields }), true)
  assert.equal(trustOf('one').isSigned({ code: 2, body, fields }), false)
  assert.equal(trustOf('two').isSigned({ code: 1, body, fields }), false)
})
