"""The service `accounts`: Django under gunicorn, with threads or with gevent."""

import os

import concord
import duties
import worker
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpRequest, JsonResponse
from django.urls import path


def notice(request: HttpRequest) -> JsonResponse:
    return JsonResponse({"notice": duties.notice(), "port": int(os.environ["PORT"])})


def deposit(request: HttpRequest) -> JsonResponse:
    try:
        with connection.cursor() as cursor:
            return JsonResponse({"balance": duties.deposit(cursor.execute)})
    except concord.ConcordError as error:
        return JsonResponse({"error": str(error)}, status=503)


def deposit_later(request: HttpRequest) -> JsonResponse:
    worker.deposit.apply_async(expires=2)
    return JsonResponse({}, status=202)


urlpatterns = [path("notice", notice), path("deposit", deposit), path("deposit-later", deposit_later)]
database = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["accounts", "127.0.0.1"], DATABASES={"default": database})
application = get_wsgi_application()
