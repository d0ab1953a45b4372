/** Calls `work` for each item, with at most `count` calls at a time. */
export async function sideBySide(items, count, work) {
  const waiting = items.values()
  const worker = async () => {
    for (const item of waiting) await work(item)
  }
  await Promise.all(Array.from({ length: count }, worker))
}
