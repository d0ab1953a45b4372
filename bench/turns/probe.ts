// Runs inside a broker (`node --import`), and measures each turn of its event loop. An immediate
// without a reference runs once per turn, and does not keep the loop from waiting for events.
import { openSync, readSync, renameSync, writeFileSync } from 'node:fs'
import { PerformanceObserver } from 'node:perf_hooks'
import { MarkingSteps } from './marking-steps.ts'
import { TurnProfile } from './turn-profile.ts'
import {
  CPU_MS_MIN,
  type GcPause,
  IS_PROFILED,
  machineMs,
  PROBE_SIGNAL,
  RECORD_FILE,
  type Turn,
  type TurnRecord,
} from './turn-record.ts'

const PROFILED_MS_MIN = 8

const originMs = machineMs() - performance.now()
const schedstat = openSync('/proc/thread-self/schedstat', 'r')
const schedstatText = Buffer.alloc(64)
const cpuMsMin = Number(process.env[CPU_MS_MIN] ?? 0)
/** Four numbers for the beginning of each turn, and four for its end: the time, and so far the idle time, CPU time and time without a core. */
const marks: number[] = []
let lastMark: readonly [number, number, number, number] | undefined
const gcPauses: GcPause[] = []

process.once(PROBE_SIGNAL, () => {
  const profile = process.env[IS_PROFILED] ? new TurnProfile() : undefined
  new PerformanceObserver((list) => {
    for (const { startTime, duration } of list.getEntries())
      gcPauses.push({ beginMs: originMs + startTime, durationMs: duration })
  }).observe({ entryTypes: ['gc'] })
  const marking = new MarkingSteps()
  setImmediate(mark).unref()
  process.once(PROBE_SIGNAL, async () => {
    profile?.stop()
    writeRecord(profile, await marking.stop())
  })
})

function mark(): void {
  // makes the kernel update the thread's time, which it otherwise does every few milliseconds
  process.cpuUsage()
  const length = readSync(schedstat, schedstatText, 0, schedstatText.length, 0)
  const [cpuNs, queuedNs] = schedstatText.toString('latin1', 0, length).split(' ')
  const nowMs = originMs + performance.now()
  const now = [nowMs, performance.nodeTiming.idleTime, Number(cpuNs) / 1e6, Number(queuedNs) / 1e6] as const
  if (lastMark && now[2] - lastMark[2] >= cpuMsMin) marks.push(...lastMark, ...now)
  lastMark = now
  setImmediate(mark).unref()
}

function writeRecord(profile: TurnProfile | undefined, markingSteps: readonly GcPause[]): void {
  const pauses = [...gcPauses, ...markingSteps].sort((one, other) => one.beginMs - other.beginMs)
  const turns: Turn[] = []
  let next = 0
  let countedMs = 0
  for (let at = 0; at + 8 <= marks.length; at += 8) {
    const [beginMs = 0, idleBefore = 0, cpuBefore = 0, queuedBefore = 0] = marks.slice(at, at + 4)
    const [endMs = 0, idle = 0, cpu = 0, queued = 0] = marks.slice(at + 4, at + 8)
    const busyMs = endMs - beginMs - (idle - idleBefore)
    let gcMs = 0
    for (let pause = pauses[next]; pause && pause.beginMs < endMs; pause = pauses[++next]) {
      if (pause.beginMs < beginMs) continue
      // one pause can contain another
      const pauseEndMs = Math.max(pause.beginMs + pause.durationMs, countedMs)
      gcMs += pauseEndMs - Math.max(pause.beginMs, countedMs)
      countedMs = pauseEndMs
    }
    const wallMs = Math.max(busyMs - gcMs, 0)
    const cpuMs = gcMs > 0 ? ((cpu - cpuBefore) * wallMs) / busyMs : cpu - cpuBefore
    const code = wallMs < PROFILED_MS_MIN ? undefined : profile?.codeBetween(beginMs, endMs)
    turns.push({
      beginMs,
      endMs,
      wallMs,
      cpuMs,
      queuedMs: queued - queuedBefore,
      gcMs,
      ...(code && { code }),
    })
  }
  const file = String(process.env[RECORD_FILE])
  writeFileSync(`${file}.tmp`, JSON.stringify({ turns, gcPauses } satisfies TurnRecord))
  renameSync(`${file}.tmp`, file)
}
