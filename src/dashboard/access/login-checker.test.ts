import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { HttpError } from '../http-error.ts'
import { TestExchange } from '../test-kit/test-exchange.ts'
import { credentialsIn, LoginChecker } from './login-checker.ts'

function started() {
  const clock = new VirtualClock(0)
  const checked: string[] = []
  const logins = new LoginChecker({
    clock,
    random: new SeededRandom(1),
    log: SILENT_LOG,
    logIn: async (credentials) => {
      const { secretKey } = credentials
      checked.push(secretKey)
      if (secretKey === 'down') throw new HttpError('busy', 'no broker responds')
      return secretKey === 'right' ? credentials : undefined
    },
  })
  const attempt = (accessKey: string, secretKey: string, address = '192.0.2.1'): Promise<string> =>
    logins
      .check({ accessKey, secretKey }, { address, isHttps: true, port: '', loginProblem: undefined })
      .then(
        () => 'ok',
        ({ headers, kind }: HttpError) => [kind, headers['retry-after']].join(' ').trim(),
      )
  return { attempt, checked, clock }
}

function times<Result>(count: number, make: (index: number) => Promise<Result>): Promise<Result[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => make(index)))
}

describe('Logins', () => {
  it('checks five guesses of an address, also if they are parallel, and then one in ten seconds', async () => {
    const { attempt, checked, clock } = started()
    await times(100, (index) => attempt(`user${index}`, `guess${index}`))
    assert.equal(checked.length, 5)
    assert.equal(await attempt('root', 'right'), 'tooManyLogins 10')
    assert.equal(await attempt('root', 'right', '192.0.2.2'), 'ok')
    await clock.advance(10_000)
    assert.equal(await attempt('a', 'guess'), 'loginRequired')
    assert.equal(await attempt('b', 'guess'), 'tooManyLogins 10')
  })

  it('lets in any number of users that come from one address at once', async () => {
    const { attempt } = started()
    const outcomes = await times(30, (index) => attempt(`user${index}`, index === 2 ? 'typo' : 'right'))
    assert.deepEqual(
      outcomes.filter((outcome) => outcome !== 'ok'),
      ['loginRequired'],
    )
  })

  it('counts the addresses of one IPv6 network together', async () => {
    const { attempt, checked } = started()
    await times(20, (index) => attempt(`user${index}`, 'guess', `2001:db8::${index}:1`))
    assert.equal(checked.length, 5)
    assert.equal(await attempt('root', 'right', '2001:db8:0:1::1'), 'ok')
  })

  it('limits guesses for a user from many addresses, but lets it in where it was before', async () => {
    const { attempt, checked } = started()
    await attempt('root', 'right')
    await times(100, (index) => attempt('root', 'guess', `198.51.100.${index}`))
    assert.equal(checked.length, 1 + 10)
    assert.equal(await attempt('root', 'right'), 'ok')
    assert.equal(await attempt('root', 'right', '192.0.2.2'), 'tooManyLogins 3')
  })

  it('does not let one address lock a user out', async () => {
    const { attempt, clock } = started()
    for (let second = 0; second < 100; second++) {
      await times(10, (index) => attempt('root', `guess${index}`))
      assert.equal(await attempt('root', 'right', `198.51.100.${second}`), 'ok')
      await clock.advance(1000)
    }
  })

  it('gives no guesses back for a login with another account', async () => {
    const { attempt, checked } = started()
    for (let round = 0; round < 20; round++) {
      await attempt('mine', 'right')
      await attempt('root', 'guess')
    }
    assert.equal(checked.filter((secret) => secret === 'guess').length, 5)
  })

  it('slows neither parallel requests of a script, nor attempts that could not be checked', async () => {
    const { attempt } = started()
    for (let round = 0; round < 10; round++) assert.equal(await attempt('root', 'down'), 'busy')
    assert.deepEqual(new Set(await times(100, () => attempt('root', 'right'))), new Set(['ok']))
  })
})

it('credentialsIn keeps colons and other scripts in a secret', () => {
  const authorization = `basic ${Buffer.from('root:a:密').toString('base64')}`
  const credentials = credentialsIn(new TestExchange('/', { headers: { authorization } }))
  assert.deepEqual(credentials, { accessKey: 'root', secretKey: 'a:密' })
})
