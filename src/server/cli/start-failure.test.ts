import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { LogLockedError } from '../../base/log-locked-error.ts'
import { listenFor } from '../config/listening.ts'
import { startFailureText } from './start-failure.ts'

const use = { what: 'the broker', setting: 'listenPort' } as const
const at = { host: '127.0.0.1', port: 10911 }

function failing(code: string): () => Promise<never> {
  return () => Promise.reject(Object.assign(new Error(`listen ${code}`), { code }))
}

describe('listenFor', () => {
  it('adds the setting to change to errors about ports and addresses', async () => {
    await assert.rejects(listenFor(use, at, failing('EADDRINUSE')), {
      kind: 'portTaken',
      message:
        'port 10911 on 127.0.0.1 is in use, but the broker needs it: another TernMQ may hold it. Stop that program, or choose another port with --listen-port',
    })
    await assert.rejects(listenFor(use, { ...at, port: 8082 }, failing('EADDRINUSE')), /RocketMQ's dashboard/)
    for (const [port, holder] of [
      [8081, /another TernMQ .*grpcServerPort/],
      [10912, /another TernMQ .*haListenPort/],
    ] as const)
      await assert.rejects(listenFor(use, { ...at, port }, failing('EADDRINUSE')), holder)
    await assert.rejects(listenFor(use, at, failing('EACCES')), {
      kind: 'badSetting',
      message: /--listen-port/,
    })
    await assert.rejects(listenFor(use, at, failing('EACCES'), 'win32'), {
      kind: 'badSetting',
      message: /^Windows has reserved port \d+, .* excludedportrange/,
    })
    await assert.rejects(listenFor(use, at, failing('EADDRNOTAVAIL')), {
      kind: 'badSetting',
      message: /127\.0\.0\.1.*--bind-address/,
    })
    await assert.rejects(listenFor(use, at, failing('EMFILE')), { code: 'EMFILE' })
  })
})

describe('startFailureText', () => {
  it('is one line with the error and what to do', () => {
    const text = startFailureText(new MqError('storeLocked', '/data/lock is locked by process 7'))
    assert.equal(
      text,
      '/data/lock is locked by process 7. Stop that process, or choose another folder with --store-path-root-dir',
    )
    const ofLog = startFailureText(new LogLockedError('/ssd/log.lock is locked by process 7'))
    assert.match(
      ofLog,
      /by process 7\. Stop that process, or choose another folder for the log with --store-path-commit-log$/,
    )
    const denied = Object.assign(new Error("EACCES: permission denied, mkdir '/data'"), { code: 'EACCES' })
    assert.match(startFailureText(denied), /^cannot use the store: EACCES.*--store-path-root-dir$/)
    for (const code of ['EIO', 'Unknown system error -74'])
      assert.match(startFailureText(Object.assign(new Error(code), { code })), /is damaged: .* fsck$/)
    const missing = Object.assign(new Error("ENOENT: no such file or directory, mkdir '/proc/x'"), {
      code: 'ENOENT',
      syscall: 'mkdir',
    })
    assert.match(
      startFailureText(missing),
      /^cannot create a folder of the store: ENOENT.*--store-path-root-dir$/,
    )
    assert.equal(startFailureText(new MqError('badSetting', 'x is wrong')), 'x is wrong')
  })

  it('has a stack for internal errors', () => {
    assert.match(startFailureText(new TypeError('x is undefined')), /TypeError: x is undefined\n +at /)
  })
})
