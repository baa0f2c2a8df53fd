// Shows forms with passkey options if the browser supports passkeys. On submit, a form requests a passkey and sends the
// authenticator's response to the server.
(() => {
  if (!window.PublicKeyCredential) return;
  const bytes = (text) => Uint8Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), (c) => c.charCodeAt(0));
  const text = (buffer) => btoa(String.fromCharCode(...new Uint8Array(buffer))).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  const known = (list) => (list || []).map((c) => ({ ...c, id: bytes(c.id) }));

  const create = async (options) => {
    const made = await navigator.credentials.create({
      publicKey: {
        ...options,
        challenge: bytes(options.challenge),
        user: { ...options.user, id: bytes(options.user.id) },
        excludeCredentials: known(options.excludeCredentials),
      },
    });
    return answer(made, {
      attestationObject: text(made.response.attestationObject),
      transports: made.response.getTransports ? made.response.getTransports() : [],
    });
  };

  const get = async (options) => {
    const shown = await navigator.credentials.get({
      publicKey: { ...options, challenge: bytes(options.challenge), allowCredentials: known(options.allowCredentials) },
    });
    const r = shown.response;
    return answer(shown, {
      authenticatorData: text(r.authenticatorData),
      signature: text(r.signature),
      userHandle: r.userHandle ? text(r.userHandle) : undefined,
    });
  };

  const answer = (c, response) => ({
    id: c.id,
    rawId: text(c.rawId),
    type: c.type,
    authenticatorAttachment: c.authenticatorAttachment || undefined,
    clientExtensionResults: c.getClientExtensionResults(),
    response: { clientDataJSON: text(c.response.clientDataJSON), ...response },
  });

  for (const form of document.querySelectorAll("form[data-passkey]")) {
    form.hidden = false;
    // A challenge counts once. So a second tap asks for no second answer, but sends the first again.
    let isAsking = false;
    let isAnswered = false;
    form.addEventListener("submit", async (event) => {
      if (isAnswered) return;
      event.preventDefault();
      if (isAsking) return;
      isAsking = true;
      const failed = form.querySelector("[data-failed]");
      failed.hidden = true;
      try {
        const ask = form.dataset.passkey === "create" ? create : get;
        form.elements.answer.value = JSON.stringify(await ask(JSON.parse(form.dataset.options)));
      } catch {
        failed.hidden = false;
        return;
      } finally {
        isAsking = false;
      }
      isAnswered = true;
      if (document.getElementById("remember")?.checked) { // the checkbox is in the password's form
        form.append(Object.assign(document.createElement("input"), { type: "hidden", name: "remember", value: "yes" }));
      }
      form.submit();
    });
  }
})();
