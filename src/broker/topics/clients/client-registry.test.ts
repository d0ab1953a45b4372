import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../base/steps.ts'
import { ClientRegistry, HEARTBEAT_TIMEOUT_MS } from './client-registry.ts'

describe('ClientRegistry', () => {
  it('closes one silent client per step, and keeps one that sends a heartbeat in between', () => {
    const registry = new ClientRegistry()
    const closed: number[] = []
    const heartbeat = (connectionId: number, nowMs: number): void => {
      const clientId = `c${connectionId}`
      const close = (): void => void closed.push(connectionId)
      const channel = {
        protocol: 'test',
        groupChanged: () => undefined,
        checkTransaction: () => undefined,
        close,
      }
      const client = { clientId, connectionId, address: 'a:1', language: 0, version: 0, channel }
      const data = {
        clientID: clientId,
        consumers: [],
        producerGroups: ['shop'],
        withoutSub: false,
        heartbeatFingerprint: 0,
      }
      runToEnd(registry.takingHeartbeat(client, data, nowMs, () => true))
    }
    for (const id of [1, 2, 3]) heartbeat(id, 0)
    const steps = registry.expire(() => HEARTBEAT_TIMEOUT_MS + 1)
    steps.next()
    assert.deepEqual(closed, [1])
    heartbeat(2, HEARTBEAT_TIMEOUT_MS)
    runToEnd(steps)
    assert.deepEqual([closed, registry.producers('shop').length], [[1, 3], 1])
  })
})
