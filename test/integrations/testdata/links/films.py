from fastapi import FastAPI, Request

app = FastAPI()


# FastAPI itself redirects /items to this path.
@app.get("/items/")
def items(request: Request, page: int = 1):
    return {"results": [page], "next": str(request.url_for("items").include_query_params(page=page + 1))}
