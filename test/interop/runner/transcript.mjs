// Reads and writes transcripts of mqadmin:
//
//     $ topicList            a sub-command, followed by its output with the real RocketMQ
//     BenchmarkTest
//     = ternmq               followed by the output with TernMQ, if it differs
//     OtherTest
//
//     ! send orders 8        not a sub-command: a preparation for the next ones (runner/mqadmin.mjs)

/**
 *     sorted      lines in any order
 *     has         these lines must be present, in any order, among others
 *     keys        these settings must be present with any value, among others
 *     distinct    a line counts once. A client sends a trace again if its connection closes before the response
 *     eventually  repeated until the output is correct, for figures that the broker updates periodically
 *     endless     the sub-command runs until it is stopped
 */
const modes = ['sorted', 'has', 'keys', 'distinct', 'eventually', 'endless']

/** Values that differ between runs or machines, and their replacements. The order matters. */
const varying = [
  [/\d+@([\w-]+@T@\w+)@\S+/g, '$1'],
  [/[\d.]+@[\w-]+(#\d+)?/g, 'CLIENT'],
  [/\d{1,3}(\.\d{1,3}){3}:\d{2,5}/g, 'ADDRESS'],
  [/\d{1,3}(\.\d{1,3}){3}/g, 'IP'],
  [/\b([0-9A-F]{32}|[0-9A-F]{40}|[0-9A-F]{56})\b/g, 'ID'],
  [/\d{4}-\d\d-\d\d[ T#]\d\d:\d\d:\d\d([:,.]\d{3})?/g, 'TIME'],
  [/\b20\d{12,15}\b/g, 'TIME'],
  [/\b1[78]\d{11}\b/g, 'MILLIS'],
  [/\b(rt=|spentTimeMills=|OK, )\d+/g, '$1N'],
  [/\b\d+ms\b/g, 'Nms'],
  [/ true\s+\d+\s*$/gm, ' true N'],
  [/(MasterCommitLogMaxOffset\s+)\d+/g, '$1N'],
  [/\b(default \s*(?:20000|-1))(\s+\d+)+/g, '$1 N'],
  [/\bV5_5_\d\b/g, 'V5_5_N'],
  // appended by clients to every error message
  [/See https:\S+ for further details\.|For more information, please visit the url, https?:[\w./]+/g, ''],
  [/\b(commitLogOffset=|CommitLog Offset: |storeSize=|physicOffset=|physicSize=)\d+/g, '$1N'],
  // these two share a bucket in the hash map of the client 4.9
  [/(KEYS=\w+), (MSG_REGION=\w+)/g, '$2, $1'],
  [/\$\$Lambda\S+/g, 'LAMBDA'],
  [/@[0-9a-f]{6,8}\b/g, '@HASH'],
  [/\b\d+\.\d+(E-?\d+)?\b/g, 'N.N'],
  [/\bi\d+-\d+\b/g, 'INSTANCE'],
]

const stackFrame = /^at .+\(|^\.\.\. \d+ more$/

/**
 * @returns the steps of a transcript, each `{ words, modes, rocketmq, ternmq }` or `{ prepare:
 *   words }`
 */
export function parseTranscript(text) {
  const steps = []
  let [next, lines] = [[], []]
  for (const line of text.split('\n')) {
    if (line.startsWith('$ ')) {
      lines = []
      steps.push({ words: line.slice(2).split(' '), modes: next, rocketmq: lines, ternmq: undefined })
      next = []
    } else if (line.startsWith('> ')) {
      next = line.slice(2).split(' ')
      const unknown = next.filter((mode) => !modes.includes(mode))
      if (unknown.length > 0) throw new Error(`unknown mode: ${unknown}`)
    } else if (line === '= ternmq') {
      lines = []
      steps.at(-1).ternmq = lines
    } else if (line.startsWith('! ')) steps.push({ prepare: line.slice(2).split(' ') })
    else if (line !== '') lines.push(line)
  }
  return steps
}

/** Converts steps to the text of a transcript. */
export function printTranscript(steps) {
  const blocks = steps.map((step) => {
    if (step.prepare) return `! ${step.prepare.join(' ')}`
    const head = step.modes.length > 0 ? [`> ${step.modes.join(' ')}`] : []
    const other = step.ternmq ? ['= ternmq', ...step.ternmq] : []
    return [...head, `$ ${step.words.join(' ')}`, ...step.rocketmq, ...other].join('\n')
  })
  return `${blocks.join('\n\n')}\n`
}

/**
 * Stores the output of a target in its step. TernMQ's output is stored only if it differs from
 * RocketMQ's. Lists of required lines (`has`, `keys`) are chosen by hand: they are written once and
 * not changed here.
 */
export function record(step, kind, lines) {
  if (isPart(step)) {
    if (step.rocketmq.length === 0) step.rocketmq = lines
  } else if (kind === 'rocketmq') step.rocketmq = lines
  else step.ternmq = differences({ ...step, ternmq: undefined }, kind, lines).length > 0 ? lines : undefined
}

function isPart({ modes }) {
  return modes.includes('has') || modes.includes('keys')
}

/**
 * Converts output to comparable lines: without values that differ between runs, blanks and stack
 * frames.
 */
export function comparable(printed, names, stepModes) {
  let text = printed
  for (const [name, value] of Object.entries(names)) text = text.replaceAll(value, name)
  for (const [pattern, name] of varying) text = text.replace(pattern, name)
  const lines = text
    .split('\n')
    .map((line) => line.trim().replace(/\s+/g, ' '))
    .filter((line) => line !== '' && !stackFrame.test(line))
  if (stepModes.includes('keys')) return lines.map((line) => line.split(/ ?[:=] ?/)[0]).toSorted()
  if (stepModes.includes('distinct')) return [...new Set(lines)]
  return stepModes.some((mode) => mode === 'sorted' || mode === 'has') ? lines.toSorted() : lines
}

/** @returns differences as lines to print. Empty if there are none */
export function differences(step, kind, lines) {
  const wanted = step[kind] ?? step.rocketmq
  const missing = wanted.filter((line) => !lines.includes(line)).map((line) => `- ${line}`)
  if (isPart(step)) return missing
  const besides = lines.filter((line) => !wanted.includes(line)).map((line) => `+ ${line}`)
  if (missing.length + besides.length > 0) return [...missing, ...besides]
  if (wanted.join('\n') === lines.join('\n')) return []
  return [wanted.length === lines.length ? 'different order' : 'different repetitions', ...lines]
}
