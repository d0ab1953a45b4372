import { randomBytes } from 'node:crypto'
import type { Random } from '../../host.ts'

/**
 * Non-reproducible random numbers; `fork` returns the same stream. For secrets use `bytes`, which come from the
 * operating system.
 */
export class RealRandom implements Random {
  u32(): number {
    return Math.floor(Math.random() * 0x1_0000_0000)
  }

  bytes(count: number): Buffer {
    return randomBytes(count)
  }

  fork(_label: string): Random {
    return this
  }
}
