/**
 * Removes all items of a short list that is filled again and again. `list.length = 0` would call V8's
 * runtime and free the list's memory, which the next item allocates again.
 */
export function clearList(list: unknown[]): void {
  while (list.length > 0) list.pop()
}
