import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '../../base/host/simulated/simulated-net.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { PortReservation } from './port-reservation.ts'

describe('PortReservation', () => {
  it('keeps a port that the system has chosen until it is released', async () => {
    const clock = new VirtualClock(0)
    const host = '10.0.0.1'
    const net = new SimulatedNetwork(clock, new SeededRandom(1)).net(host)
    const run = async () => {
      const reservation = new PortReservation()
      assert.equal(await reservation.reserve(net, host, 10_911), 10_911)
      const port = await reservation.reserve(net, host, 0)
      assert.equal(await reservation.reserve(net, host, 0), port)
      const listen = () => net.listen({ host, port }, () => undefined)
      await assert.rejects(listen(), { kind: 'portTaken' })
      await reservation.release()
      assert.equal((await listen()).endpoint.port, port)
    }
    await clock.advanceUntilSettled(run(), 1000)
  })
})
