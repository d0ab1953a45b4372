// Loaded into a measured server by `node --import`. At SAMPLE_SIGNAL it replaces the file
// `$SOAK_PROBE.request` by `$SOAK_PROBE.json`, which has a sample of its memory. It opens no port.
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { ownSample, SAMPLE_SIGNAL } from './memory-sample.ts'

process.on(SAMPLE_SIGNAL, () => {
  const request = `${process.env.SOAK_PROBE}.request`
  writeFileSync(request, JSON.stringify(ownSample(readFileSync(request, 'utf8'))))
  renameSync(request, `${process.env.SOAK_PROBE}.json`)
})
