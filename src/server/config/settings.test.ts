import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { settings } from './settings.ts'

describe('secret settings', () => {
  it('are those whose names say so', () => {
    const secrets = Object.entries(settings).filter(([, { isSecret }]) => isSecret)
    const named = Object.keys(settings).filter((name) =>
      /password(?!File)|secret(?!s)|credential|webhook|exporterHeader|authenticationUser/i.test(name),
    )
    assert.deepEqual(secrets.map(([name]) => name).sort(), named.sort())
    assert.ok(named.length > 0)
  })

  it('are not shown in errors', () => {
    assert.throws(
      () => settings.tlsServerKeyPassword.parse('tlsServerKeyPassword', 'pass\u0000word'),
      (error) => {
        assert.ok(!String(error).includes('pass\u0000word'))
        return true
      },
    )
  })
})
