import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '../base/host/simulated/random-range.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { isInRange } from './address-range.ts'

function textOf(bytes: Buffer): string {
  return bytes.length === 4 ? bytes.join('.') : bytes.toString('hex').replace(/.{4}(?=.)/g, '$&:')
}

describe('isInRange', () => {
  it('compares exactly the bits of the prefix, also for texts that it has seen', () => {
    for (let seed = 1; seed <= 2000; seed++) {
      const random = new SeededRandom(seed)
      const bytes = random.bytes(seed % 2 === 0 ? 4 : 16)
      const [bits, changed] = [
        randomBelow(random, 8 * bytes.length + 1),
        randomBelow(random, 8 * bytes.length),
      ]
      const [start, range] = [textOf(bytes), `${textOf(bytes)}/${bits}`]
      bytes.writeUInt8(bytes.readUInt8(changed >> 3) ^ (0x80 >> (changed & 7)), changed >> 3)
      const ip = textOf(bytes)
      assert.deepEqual(
        [isInRange(ip, range), isInRange(start, range), isInRange(ip, start), isInRange(range, range)],
        [changed >= bits, true, false, false],
        `seed ${seed}`,
      )
    }
  })
})
