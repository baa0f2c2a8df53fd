"""Prints a streamed answer as it arrives, and then whether the library ended it normally or raised an error."""

import os
import sys

library, url = sys.argv[1:]
question = dict(model="digits", max_tokens=10, messages=[{"role": "user", "content": "Count."}], stream=True)

if library == "openai":
    from openai import OpenAI

    stream = OpenAI(base_url=url, api_key=os.environ["TOKEN"], timeout=None).chat.completions.create(**question)
    texts = (chunk.choices[0].delta.content for chunk in stream)
else:
    from anthropic import Anthropic

    stream = Anthropic(base_url=url, auth_token=os.environ["TOKEN"], timeout=None).messages.create(**question)
    texts = (event.delta.text for event in stream if event.type == "content_block_delta")

try:
    for text in texts:
        print(text, end="")
except Exception as error:
    print(library, repr(error), file=sys.stderr)
    print(" raised")
else:
    print(" ended")
