"""Gives each team a key of its own, without a database. Each line of the file `team-keys` beside this one has a team
and its key, and `#` begins a comment. The file is read for each request, so a change needs no restart."""

import hmac
import pathlib
import re

from fastapi import HTTPException
from litellm.proxy._types import UserAPIKeyAuth

# Without this list, a team could also use the calls that manage the gateway.
PATHS = ("/v1/chat/completions", "/v1/completions", "/v1/responses", "/v1/messages", "/v1/messages/count_tokens",
         "/v1/models")


async def check(request, api_key):
    for line in pathlib.Path(__file__).with_name("team-keys").read_text(encoding="utf-8-sig").splitlines():
        team, _, key = re.sub(r"(^|\s)#.*", "", line).strip().partition(" ")
        if key and hmac.compare_digest(key.strip().encode(), (api_key or "").encode()):
            if request.url.path not in PATHS:
                raise HTTPException(403, "a team may call only the model")
            return UserAPIKeyAuth(api_key=api_key, team_alias=team)
    raise HTTPException(401, "no team has this key")
