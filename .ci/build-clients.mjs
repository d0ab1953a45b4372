// Builds the clients that several steps use, so that no two steps build them at the same time.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buildAll } from '../test/interop/runner/build.mjs'

const logDir = mkdtempSync(join(tmpdir(), 'ternmq-build-'))
await buildAll(logDir)
rmSync(logDir, { recursive: true })
