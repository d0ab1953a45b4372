// Decides when each step and piece runs. `run(step)` runs one, and returns its result.

/** The longest time that a piece may need on two cores. A piece that has never passed is assumed to need it. */
export const PIECE_MINUTES_MAX = 20

/**
 * Runs stages in the form of steps.mjs.
 * @returns false if a required step has failed
 */
export async function runStages(stages, run) {
  let canContinue = true
  const runLane = async (lane) => {
    for (const step of lane) if ((await run(step)).failed > 0 && step.isRequired) canContinue = false
  }
  const isBackground = (lane) => lane.every((step) => step.isBackground)
  const background = []
  for (const lanes of stages) {
    background.push(...lanes.filter(isBackground).map(runLane))
    await Promise.all(lanes.filter((lane) => !isBackground(lane)).map(runLane))
    if (!canContinue) break
  }
  await Promise.all(background)
  return canContinue
}

/** Orders pieces by their last pass. Those that have never passed are first. */
export function oldestFirst(pieces, passes) {
  const timeOf = ({ name }) => Date.parse(passes[name]?.date ?? '1970-01-01')
  return pieces.toSorted((one, other) => timeOf(one) - timeOf(other))
}

/**
 * Runs pieces in their order, in two lanes. Only one lane runs servers, because their clients have timeouts.
 * A piece is left out if its last pass took longer than the time that is left.
 * @returns the pieces that were left out
 */
export async function runPieces(pieces, { passes, run, secondsLeft }) {
  const waiting = new Set(pieces)
  const fits = ({ name }) => (passes[name]?.seconds ?? 60 * PIECE_MINUTES_MAX) <= secondsLeft()
  const next = (isBackground) =>
    [...waiting].find((piece) => Boolean(piece.isBackground) === isBackground && fits(piece))
  const runLane = async (choose) => {
    for (let piece = choose(); piece; piece = choose()) {
      waiting.delete(piece)
      await run(piece)
    }
  }
  await Promise.all([runLane(() => next(false) ?? next(true)), runLane(() => next(true))])
  return [...waiting]
}
