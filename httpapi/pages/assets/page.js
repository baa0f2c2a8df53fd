// Adds what a page can do without: a button that shows the password, and times in the browser's time zone.
// This is ES5 with feature checks, because embedded browsers and the OpenID certification suite load it too.
(function () {
  "use strict";
  if (!document.querySelectorAll || !window.addEventListener) return;

  function each(selector, visit) {
    var found = document.querySelectorAll(selector);
    for (var i = 0; i < found.length; i++) visit(found[i]);
  }

  each("button.reveal", function (button) {
    var input = document.getElementById(button.getAttribute("aria-controls"));
    function show(isShown) {
      input.setAttribute("type", isShown ? "text" : "password");
      button.setAttribute("aria-pressed", String(isShown));
    }
    button.addEventListener("click", function () { show(input.type === "password"); });
    // Browsers remember what is sent from a text field, and suggest it to the next person.
    input.form.addEventListener("submit", function () { if (input.type !== "password") show(false); });
    button.removeAttribute("hidden");
  });

  var format;
  function formatTime(date) {
    var page = document.documentElement.lang;
    var own = navigator.language || "";
    format = format || new Intl.DateTimeFormat(own.split("-")[0] === page ? own : page, {
      year: "numeric", month: "short", day: "numeric", hour: "numeric", minute: "2-digit"
    });
    return format.format(date);
  }

  each("time[datetime]", function (time) {
    try {
      var local = formatTime(new Date(time.getAttribute("datetime")));
      time.title = time.textContent;
      time.textContent = local;
    } catch (unsupported) {
      // The time stays in UTC, and says so.
    }
  });
})();
