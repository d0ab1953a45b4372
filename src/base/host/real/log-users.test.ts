import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { logFilesIn, mappedLogFilesIn, mappingProcess } from './log-users.ts'

const NAME = '0'.repeat(20)

describe('mappingProcess', () => {
  it('finds the process that has a commit log file mapped, by any path', async (t) => {
    if (process.platform === 'win32' || !fs.existsSync('/proc/self/maps')) return t.skip('no /proc here')
    const dir = fs.mkdtempSync(join(tmpdir(), 'ternmq-log-users-'))
    t.after(() => fs.rmSync(dir, { recursive: true }))
    const path = join(dir, NAME)
    // the process that runs a program has its file mapped
    fs.copyFileSync('/bin/cat', path)
    fs.chmodSync(path, 0o755)
    fs.symlinkSync(dir, `${dir}/link`)
    fs.mkdirSync(`${dir}/other`)
    fs.copyFileSync(path, `${dir}/other/${NAME}`)
    const child = spawn(path, { argv0: 'cat' })
    t.after(() => child.kill())
    // The event `spawn` may come before the kernel has mapped the program. An answer comes after it.
    child.stdin.write('running')
    await once(child.stdout, 'data')
    assert.ok(child.pid)
    const pids = [process.pid, child.pid]
    assert.equal(mappingProcess(pids, logFilesIn(`${dir}/link`)), child.pid)
    assert.equal(mappingProcess(pids, logFilesIn(`${dir}/other`)), undefined)
  })

  it('reads paths with spaces, and ignores files outside commit logs', () => {
    const maps = `7f57-7f58 rw-s 00000000 fe:00 10398170                   /store/timerwheel
7f58-7f59 rw-s 00000000 fe:00 10404062                   /my store/log/${NAME}
7f59-7f5a rw-s 00001000 fe:00 10404062                   /my store/log/${NAME}
7f5a-7f5b rw-s 00000000 fe:00 10404063                   /old/${NAME} (deleted)
7f5b-7f5c rw-p 00000000 00:00 0 
`
    assert.deepEqual(mappedLogFilesIn(maps), [`/my store/log/${NAME}`])
  })
})
