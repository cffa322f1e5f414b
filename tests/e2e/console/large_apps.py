"""The services of console-large.sh: `store` has 53 tools, and `wide` has 500 capabilities."""

import sluice

store, wide = sluice.App(), sluice.App()


def answer(key: str = "") -> str:
    if key == "broken":
        raise RuntimeError("<b>no database</b>")
    return key


for number in range(53):
    store.serve(f"kv/search_documents_{number}", tool=True)(answer)
for number in range(499):
    wide.serve(f"models/family-{number // 20}/variant-{number}")(answer)


@wide.serve("accounting/refunds_with_a_name_that_is_longer/than_any_column_of_a_table")
async def refund(message: sluice.Message) -> None:
    await message.job.set_retry_delay(3600)
    raise sluice.HandlerError(503, "<b>the bank is closed</b>")
