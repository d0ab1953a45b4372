import { createHash, pbkdf2, pbkdf2Sync, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import type { ScramKeys } from '../../../../auth/scram-keys.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Clock, Random } from '../../../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'

const DIGEST_BYTES = 64
const SALT_BYTES = 12

/** The PBKDF2 iterations of new hashes. A hash with more is computed in the thread pool. */
const ITERATIONS = 1000

/** `$6$salt$digest` is SHA-512 of password and salt. `$7$iterations$salt$digest` is PBKDF2 with SHA-512. */
const HASH_PATTERN = /^\$(?:6|7\$([1-9]\d{0,5}))\$([A-Za-z\d+/]{2,256}={0,2})\$([A-Za-z\d+/]{86}==)$/

/** Hashes a password in Mosquitto's format. */
export function deviceHashOf(password: string, random: Random): string {
  const salt = random.bytes(SALT_BYTES)
  const digest = pbkdf2Sync(password, salt, ITERATIONS, DIGEST_BYTES, 'sha512')
  return `$7$${ITERATIONS}$${salt.toString('base64')}$${digest.toString('base64')}`
}

/** @throws MqError invalidParameter for an invalid hash. The error omits the text, which can be a password */
export function checkDeviceHash(text: string): void {
  if (!HASH_PATTERN.test(text)) throw new MqError('invalidParameter', hashProblemOf(text))
}

function hashProblemOf(text: string): string {
  if (/^\$7\$\d{7}/.test(text)) return 'the hash must have fewer than 1000000 iterations'
  if (/^\$[67]\$/.test(text))
    return 'the hash is incomplete, has extra characters, or is not from mosquitto_passwd'
  if (/^(\$[\w-]+|PBKDF2)\$/.test(text))
    return 'only the hash schemes $6$ and $7$ are supported. Set the password with ternmq device set-password'
  return 'the password is not a hash. Convert a file of plain passwords with mosquitto_passwd -U'
}

/** Checks passwords in order and in time slices, so that thousands of logins do not hold up other clients. */
export class DevicePasswordChecker {
  readonly #slices: WorkSlices
  readonly #pool: Pick<ScramKeys, 'enqueue'>
  #lastCheck: Promise<unknown> = Promise.resolve()

  constructor(clock: Clock, pool: Pick<ScramKeys, 'enqueue'>) {
    this.#slices = new WorkSlices(clock)
    this.#pool = pool
  }

  /** Checks a password. @param isWanted whether the client still waits; asked before a costly hash is computed */
  async matches(hash: string, password: Buffer, isWanted: () => boolean): Promise<boolean> {
    const [, iterations = 0, salt = '', digest] = HASH_PATTERN.exec(hash) ?? []
    if (digest === undefined) return false
    const given = await this.#digestOf(password, Buffer.from(salt, 'base64'), Number(iterations), isWanted)
    return given !== undefined && timingSafeEqual(given, Buffer.from(digest, 'base64'))
  }

  #digestOf(
    password: Buffer,
    salt: Buffer,
    iterations: number,
    isWanted: () => boolean,
  ): Buffer | Promise<Buffer | undefined> {
    if (iterations === 0) return createHash('sha512').update(password).update(salt).digest()
    const input = [password, salt, iterations, DIGEST_BYTES, 'sha512'] as const
    if (iterations > ITERATIONS) return this.#pool.enqueue(() => promisify(pbkdf2)(...input), isWanted)
    const compute = async (): Promise<Buffer | undefined> => {
      if (this.#slices.isDue(STEPS_PER_CLOCK_READ)) await this.#slices.pause()
      return isWanted() ? pbkdf2Sync(...input) : undefined
    }
    const digest = this.#lastCheck.then(compute, compute)
    this.#lastCheck = digest
    return digest
  }
}
