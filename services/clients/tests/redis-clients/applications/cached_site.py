"""This program is one request to a site with django-cacheops. It saves the given titles, and then lists all."""

import json
import sys

import django
from django.conf import settings
from django.db import connection, models
from django.test.utils import CaptureQueriesContext
from django.utils.module_loading import import_string

url, followers, file, *new_titles = sys.argv[1:]
settings.configure(
    INSTALLED_APPS=["cacheops"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": file}},
    CACHEOPS_REDIS=url,
    CACHEOPS={"blog.*": {"ops": "all", "timeout": 3600}},
)
django.setup()


class Post(models.Model):
    author = models.IntegerField()
    is_public = models.BooleanField()
    title = models.TextField()

    class Meta:
        app_label = "blog"


if not connection.introspection.table_names():
    with connection.schema_editor() as editor:
        editor.create_model(Post)
for title in new_titles:
    Post.objects.create(author=7, is_public=True, title=title)
with CaptureQueriesContext(connection) as queries:
    titles = list(Post.objects.filter(author=7, is_public=True).order_by("id").values_list("title", flat=True))

# The next request may go to the other region.
import_string("cacheops.redis.redis_client").wait(int(followers), 0)
print(json.dumps({"titles": titles, "queries": len(queries)}))
