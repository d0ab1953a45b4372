import assert from 'node:assert/strict'
import { it } from 'node:test'
import { fallbacksOf } from '../../../contract/test-kit/test-gateway.ts'
import { stompSettings } from '../settings.ts'
import { readConnect } from './handshake.ts'

it('a certificate names the STOMP user only with stompCertificateUser, and without a login', () => {
  const tls = { subject: 'CN=ann,O=Shop', commonName: 'ann' }
  for (const [stompCertificateUser, user] of [['none'], ['CN', 'ann'], ['DN', tls.subject]] as const) {
    const settings = { ...fallbacksOf(stompSettings), stompCertificateUser }
    assert.deepEqual(readConnect(new Map(), tls, settings).proof, user && { user, isCertified: true })
    assert.deepEqual(readConnect(new Map([['login', 'bob']]), tls, settings).proof, {
      user: 'bob',
      password: '',
    })
    assert.equal(readConnect(new Map(), { subject: '', commonName: '' }, settings).proof, undefined)
  }
})
