import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { TestGroup } from '#ternmq/replication/raft/engine/test-kit/test-group.ts'
import { MessageType, rawEntry, rawMessage } from '#ternmq/replication/raft/engine/test-kit/test-messages.ts'

const MACHINE_PATH = /\/(home|root|tmp|usr|Users)\/|\.cargo|\.rustup|registry\/src|crates\.io|:\/\//

const modules = readdirSync('engine')
  .filter((name) => name.endsWith('.wasm'))
  .sort()
  .map((name) => ({ name, bytes: readFileSync(`engine/${name}`) }))

describe('the committed WebAssembly modules', () => {
  it('have the hashes in engine/SHA256SUMS', () => {
    const lines = modules.map(
      ({ bytes, name }) => `${createHash('sha256').update(bytes).digest('hex')}  ${name}`,
    )
    assert.deepEqual(lines, readFileSync('engine/SHA256SUMS', 'utf8').trimEnd().split('\n'))
  })

  it('contain no folder of a machine and no address of a registry', () => {
    for (const { bytes, name } of modules)
      assert.equal(MACHINE_PATH.exec(bytes.toString('latin1'))?.[0], undefined, name)
  })

  it('ignore Raft messages with deeply nested groups (RUSTSEC-2024-0437)', () => {
    // each pair of bytes begins a group in the unknown field 31
    const groups = Buffer.alloc(500_000, Buffer.of(0xfb, 0x01))
    const header = { from: 1, to: 2, term: 2 }
    const heartbeat = rawMessage({ ...header, type: MessageType.heartbeat })
    const entries = rawEntry({ index: 3, term: 2, type: 1, data: groups })
    const group = TestGroup.led()
    const { engine } = group.node(2)
    engine.step(1, Buffer.concat([heartbeat, groups]))
    engine.step(1, rawMessage({ ...header, type: MessageType.append, index: 2, logTerm: 2, entries }))
    assert.deepEqual([engine.ready(), group.ignored.length], [undefined, 2])
    engine.step(1, heartbeat)
    assert.equal(engine.ready()?.persistedMessages.length, 1)
  })
})
