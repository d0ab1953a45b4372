import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '../base/host/simulated/simulated-net.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { SILENT_LOG } from '../base/silent-log.ts'
import { Turn } from '../base/turn.ts'
import { ConnectionBudget } from './connection-budget.ts'
import { ConnectionServer } from './connection-server.ts'
import { PeerConnection } from './peer-connection.ts'
import type { PeerLink } from './peer-link.ts'

/** Responds to each byte with the id of its connection. */
class Echo extends PeerConnection {
  #count = 0

  constructor(link: PeerLink) {
    super(link)
    this.start()
  }

  protected override received(chunk: Buffer): void {
    this.#count += chunk.length
  }

  protected override get partialRequestBytes(): number {
    return this.#count
  }

  protected override handleNext(): boolean {
    if (this.#count === 0) return false
    this.#count--
    this.output.append(Buffer.from([this.id]))
    this.markDirty()
    return true
  }
}

describe('ConnectionServer', () => {
  it('handles few requests in a turn if each is slow', async () => {
    const clock = new VirtualClock(0)
    const network = new SimulatedNetwork(clock, new SeededRandom(1))
    let [inTurn, inTurnMax] = [0, 0]
    class Slow extends Echo {
      protected override handleNext(): boolean {
        if (!super.handleNext()) return false
        clock.pass(5)
        inTurnMax = Math.max(inTurnMax, ++inTurn)
        if (inTurn === 1) clock.endOfTurn(endTurn)
        return true
      }
    }
    const endTurn = (): void => {
      inTurn = 0
    }
    const at = { host: '10.0.0.1', port: 1 }
    const server = new ConnectionServer({
      clock,
      log: SILENT_LOG,
      turn: new Turn(clock),
      net: network.net(at.host),
      serve: (link) => new Slow(link),
    })
    await clock.advanceUntilSettled(server.listen(at), 1000)
    const connection = await clock.advanceUntilSettled(network.net('10.0.0.2').connect(at, 3000), 3000)
    const got: number[] = []
    connection.start({
      data: (chunk) => got.push(...chunk),
      drained: () => undefined,
      closed: () => undefined,
    })
    connection.write(Buffer.alloc(40))
    assert.ok(await clock.advanceUntil(() => got.length === 40, 1000))
    assert.ok(inTurnMax <= 4, `${inTurnMax} in one turn`)
    await clock.advanceUntilSettled(server.close(), 10_000)
  })

  it('gives each connection an id that is unique in the process', async (t) => {
    const clock = new VirtualClock(0)
    const network = new SimulatedNetwork(clock, new SeededRandom(1))
    const log = {
      debug: () => undefined,
      info: () => undefined,
      warn: () => undefined,
      error: () => undefined,
    }
    const [budget, turn] = [new ConnectionBudget(clock), new Turn(clock)]
    const closed: number[] = []
    const servers = [1, 2].map((port) => {
      const server = new ConnectionServer<Echo>({
        clock,
        log,
        turn,
        budget,
        net: network.net('10.0.0.1'),
        serve: (link) => new Echo(link),
        onClosed: ({ id }) => closed.push(id),
      })
      void server.listen({ host: '10.0.0.1', port })
      return server
    })
    t.after(() => clock.advanceUntilSettled(Promise.all(servers.map((server) => server.close())), 10_000))
    await clock.settle()
    const ids: number[] = []
    for (const port of [1, 2, 1]) {
      const connecting = network.net('10.0.0.2').connect({ host: '10.0.0.1', port }, 3000)
      const connection = await clock.advanceUntilSettled(connecting, 3000)
      connection.start({
        data: (chunk) => ids.push(...chunk),
        drained: () => undefined,
        closed: () => undefined,
      })
      connection.write(Buffer.from('x'))
      await clock.advance(1000)
      if (port === 2) connection.destroy()
    }
    await clock.advance(1000)
    assert.deepEqual(ids, [1, 2, 3])
    assert.deepEqual(closed, [2])
    assert.deepEqual(
      servers.map(({ connections }) => [...connections.keys()]),
      [[1, 3], []],
    )
  })
})
